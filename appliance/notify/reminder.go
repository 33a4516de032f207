package notify

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/condition"
	"signalbox/store"
)

// remindEvery is how often a channel is reminded of data at risk.
const remindEvery = endedKept

// reminderID is the mark of the last reminder, which lasts until the next one is due.
var reminderID = CaseID{Condition: "reminder"}

// reminders lists all data that is still at risk, once the channel has heard nothing of some of it for a day. A pager gets one
// message for each incident.
func (o *outlet) reminders() (alerts []*alert) {
	if o.isAutomation() || o.entries[reminderID] != nil {
		return nil
	}
	isDue := false
	for _, c := range o.cases {
		if !c.remindsDaily() || c.State != CaseDue || c.isEvent() {
			continue
		}
		told, rule := cmp.Or(o.mutedBy[c.CaseID].cause, c.CaseID), o.route(c).catchAll
		if rule == nil || !o.knowsOf(told) {
			continue
		}
		e := o.entries[told]
		i := slices.IndexFunc(alerts, func(a *alert) bool { return !o.pages || a.incident == e.incident })
		if i < 0 {
			i, alerts = len(alerts), append(alerts, &alert{to: o, rule: rule, phase: Reminder, incident: e.incident})
		}
		alerts[i].cases = append(alerts[i].cases, c)
		isDue = isDue || o.now.Sub(e.at) >= remindEvery
	}
	if !isDue {
		return nil
	}
	return alerts
}

const (
	restoreUnreported = "restore_unreported" // in the table meta
	// restoredWait is how long, beyond the peers' grace period, the checks get to find what is wrong after a restore.
	restoredWait = time.Minute
)

// NoteRestore has the needs_attention rules say what is open, because a restored ledger does not know a channel's last word.
func (s *Service) NoteRestore(tx *store.Tx) error {
	tx.Hint(s.ledger.changed)
	return store.SetMetaNumber(tx, restoreUnreported, 1)
}

// reportsRestore reports whether this round sends those messages.
func (r *round) reportsRestore() bool {
	l := &r.ledger
	if !l.isRestored {
		return false
	}
	l.restoreDue = cmp.Or(l.restoreDue, r.elapsed+r.opts.Grace+restoredWait)
	if r.elapsed < l.restoreDue {
		return false
	}
	r.steps = append(r.steps, func(tx *store.Tx) error {
		tx.AfterCommit(func() { l.isRestored = false })
		return store.DeleteMeta(tx, restoreUnreported)
	})
	return true
}

// restored lists all that is wrong, or not known to be over, as far as the channel may know of it.
func (o *outlet) restored(isDue bool) []*alert {
	i := slices.IndexFunc(o.rules, func(r *Rule) bool { return r.Trigger == NeedsAttention })
	if !isDue || i < 0 || o.isAutomation() {
		return nil
	}
	a := &alert{to: o, rule: o.rules[i], phase: Restored, incident: mustID()}
	for _, c := range o.cases {
		isOpen := c.State == CaseDue && !c.isEvent() || o.knowsOf(c.CaseID)
		if isOpen && o.route(c).catchAll == a.rule && c.Row.Level != condition.Advice {
			a.cases = append(a.cases, c)
		}
	}
	for id, e := range o.entries {
		if o.knowsOf(id) && o.byID[id] == nil && o.ruleForEnd(e) == a.rule {
			a.stillOpen = append(a.stillOpen, e)
		}
	}
	slices.SortFunc(a.stillOpen, func(x, y *entry) int { return strings.Compare(x.Title, y.Title) })
	return []*alert{a}
}
