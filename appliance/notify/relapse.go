package notify

import (
	"slices"

	"signalbox/appliance/condition"
)

// isAllClear reports whether the last message about the entry's case said that it had recovered. The entry may be nil.
func (e *entry) isAllClear() bool {
	return e != nil && !e.isOpen && e.messageNo != 0 && e.Ending.Outcome == Recovered
}

// failsAfter reports whether the case is a failure group that has failed both before and after the all-clear for its surge.
func (c *Case) failsAfter(surge *entry) bool {
	return c.Row == condition.TaskFailed && surge.isAllClear() && c.Since.Before(surge.at) && c.LastAt.After(surge.at)
}

// isOvertaken reports whether the case is a failure group that has not failed since the all-clear for its surge. The group stays
// open until more runs succeed, but the channel has had later news.
func (o *outlet) isOvertaken(c *Case) bool {
	return c.Row == condition.TaskFailed && slices.ContainsFunc(c.Causes, func(id CaseID) bool {
		surge := o.entries[id]
		return surge.isAllClear() && c.latest().Before(surge.at)
	})
}

// isBack reports whether the channel's last word on a case is an all-clear that no longer holds.
func (o *outlet) isBack(c *Case) bool {
	e := o.entries[c.CaseID]
	switch {
	case c.Over:
		return false
	case e != nil && e.isOpen:
		return e.IsBack
	}
	return e.isAllClear() || slices.ContainsFunc(c.Causes, func(id CaseID) bool { return c.failsAfter(o.entries[id]) })
}

// takesBackAllClear reports whether the needs_attention rule announces a case although rules for its trigger get it. Those know
// nothing of the all-clear: they take each failure for one more, and hold back other cases that return while their group is silent.
func (o *outlet) takesBackAllClear(c *Case, way route) bool {
	switch {
	case way.catchAll == nil || !o.isBack(c):
		return false
	case c.Row == condition.TaskFailed || o.isHeldBack(c):
		return true
	}
	before := o.entries[c.CaseID]
	// A group may have spoken one group time after it got the case, and is then silent for another.
	return slices.ContainsFunc(way.own, func(r IndexRow) bool { return o.now.Sub(before.OpenedAt) < 2*r.Group })
}

// The data of a message that takes back an all-clear.
const (
	isBackKey     = "is_back"
	besideRuleKey = "beside_rule" // a rule for the trigger, which reports the case too
)

func (o *outlet) describeReturn(b *body, c *Case) {
	if !o.isBack(c) {
		return
	}
	b.Data[isBackKey] = "true"
	if own := o.route(c).own; len(own) > 0 {
		b.Data[besideRuleKey] = own[0].RuleName
	}
}
