package notify

import "time"

// remindEvery is how often a channel is reminded of data at risk.
const remindEvery = endedKept

// reminderID is the entry for the last reminder. It is stored as ended, so it lasts until the next one is due.
var reminderID = CaseID{Condition: "reminder"}

// reminder returns the list of all data that is still at risk, once the channel has heard nothing of some of it for a day.
func (o *outlet) reminder() *alert {
	if o.channel == nil || o.entries[reminderID] != nil {
		return nil
	}
	a := &alert{to: o, phase: Reminder, incident: mustID()}
	var silence time.Duration
	for _, c := range o.cases.ordered {
		if !c.remindsDaily() || !c.Due || c.Tentative {
			continue
		}
		told := o.toldAs(c)
		rule := o.route(c).catchAll
		if rule != nil && o.knowsOf(told) {
			a.rule = rule
			a.cases = append(a.cases, c)
			silence = max(silence, o.now.Sub(o.entries[told].at))
		}
	}
	if silence < remindEvery {
		return nil
	}
	return a
}

// toldAs returns the case whose alert stands for this one: itself, or its cause.
func (o *outlet) toldAs(c *Case) CaseID {
	if m, isMuted := o.mutedBy[c.CaseID]; isMuted {
		return m.cause
	}
	return c.CaseID
}
