package notify

// joinsAllClear adds a case to the incident that it follows, if the all-clear for that is still to be sent. That message then names
// the case as still open, so it needs none of its own.
func (o *outlet) joinsAllClear(c *Case) bool {
	if o.route(c).interval() == 0 {
		return false
	}
	for _, id := range c.Follows {
		e := o.entries[id]
		if e == nil || !e.isOpen || o.ending(e).Outcome != Recovered || o.catchAllFor(e) == nil {
			continue
		}
		o.put(o.opened(c, e.incident))
		delete(o.endedSince, id) // the all-clear waits for that entry to be stored
		return true
	}
	return false
}

// holdsUpAllClear reports whether the end of others in its incident waits for an open entry. What an outage has left behind does
// not end with it.
func (o *outlet) holdsUpAllClear(e *entry) bool {
	c := o.cases.byID[e.CaseID]
	return c == nil || len(c.Follows) == 0
}
