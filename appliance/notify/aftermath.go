package notify

import "slices"

// joinsAllClear adds a case to the incident that it follows, if the all-clear for that is still to be sent. That message then names
// the case as still open, so it needs none of its own.
func (o *outlet) joinsAllClear(c *Case) bool {
	if o.pages || o.route(c).interval() == 0 {
		return false
	}
	for _, id := range c.Follows {
		e := o.entries[id]
		if e == nil || !e.isOpen || o.ending(e).Outcome != Recovered && !o.ending(e).IsBack || o.catchAllFor(e) == nil {
			continue
		}
		o.put(o.opened(c, e.incident))
		delete(o.endedSince, id) // the all-clear waits for that entry to be stored
		return true
	}
	return false
}

// holdsUpAllClear reports whether the end of others in its incident waits for an open entry. What an outage has left behind does
// not end with it, so a case that remains holds up only those of its own kind.
func (a *alert) holdsUpAllClear(open *entry) bool {
	c := a.to.cases.byID[open.CaseID]
	switch {
	case c == nil:
		return true
	case c.Remains:
		return !slices.ContainsFunc(a.ended, func(e *entry) bool { return e.Condition != open.Condition })
	}
	return len(c.Follows) == 0
}

// isMutingOver reports whether an effect has had its time to pass after the end of its cause. A needs_attention rule does not wait
// for that time if the effect cannot pass, or if it has passed, so that its return is new trouble, or if it has failed again.
func (o *outlet) isMutingOver(effect CaseID, m muting) bool {
	if o.elapsed-m.at >= recoveryTime {
		return true
	}
	cause := o.entries[m.cause]
	if cause == nil || o.knowsOf(m.cause) || o.catchAllFor(cause) == nil {
		return false
	}
	c := o.cases.byID[effect]
	return c == nil || o.ending(cause).LeavesEffects || c.failsAfter(cause)
}
