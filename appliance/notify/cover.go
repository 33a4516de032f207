package notify

import "slices"

// coversOf returns the causes whose alert may stand for a case. Rules for one trigger get the case all the same.
func (o *outlet) coversOf(c *Case) []CaseID {
	if len(c.CoveredBy) == 0 || o.route(c).interval() == 0 {
		return nil
	}
	return c.CoveredBy
}

// cover returns the cause whose alert stands for a case that remains, until that has had its time to pass.
func (o *outlet) cover(c *Case) (CaseID, bool) {
	covers := o.coversOf(c)
	if i := slices.IndexFunc(covers, o.knowsOf); i >= 0 {
		o.mutedBy[c.CaseID] = muting{cause: covers[i], at: o.elapsed, covers: true}
	}
	last := o.mutedBy[c.CaseID]
	return last.cause, last.covers && o.route(c).interval() > 0
}

// needsEntry reports whether an effect that is named in the message of its cause has an end of its own to announce.
func (o *outlet) needsEntry(effect *Case) bool {
	return effect.Remains && len(o.coversOf(effect)) == 0
}
