package policy

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// locate revises the decision about evicted files that no copy has under their old names, by what the check by content has found.
// It changes only what the policy reports: steps go by names, so no job rests on it.
func (pl *planner) locate(d Decision, c *copies.Content) Decision {
	if d.Verdict != Unmet || d.Copies > 0 || d.Step != nil || d.corrupt || pl.p.source(c) != nil || pl.trouble(c) != "" {
		return d
	}
	if slices.ContainsFunc(c.Relations, func(r *copies.Relation) bool { return r.JobNo != 0 && r.Blind }) {
		return d
	}
	var keeper *copies.Copy
	var names []string
	for _, g := range pl.givenUp[d.Key] {
		if g.policyNo != pl.p.No {
			continue
		}
		at := pl.whereabouts[g.jobNo]
		if !at.Checked() {
			return d
		}
		for _, id := range at.ResourceIDs {
			keeper = pl.folders.byID[spot{at.DaemonNo, id}].Copy
			if keeper == nil || !keeper.Sound() {
				return d
			}
			names = append(names, inventory.NameOf(keeper.Summary))
		}
		if missing := at.Missing(); missing.Count > 0 {
			d.Why = fmt.Sprintf(lostEvicted, keeper.Daemon, "lacks "+missing.Text(g.name))
			return d
		}
	}
	if keeper == nil {
		return d
	}
	d.Copies, d.At = 1, []string{keeper.Daemon}
	d.Why = fmt.Sprintf("evicted at %s; its files are in %s at %s", pl.nameOf(pl.p.Rule.Source), folderList(names), keeper.Daemon)
	elsewhere := slices.ContainsFunc(pl.p.Rule.On, func(p Place) bool { return p.Daemon != keeper.DaemonID })
	if pl.evictedByHand(pl.p, c) || pl.p.Rule.Copies <= 1 && !elsewhere {
		d.Verdict = Met
		return d
	}
	d.unplaced = true
	d.Why += ", but the policy needs them under their old names to keep its other copies" + forgetAdvice
	return d
}

// folderList names one or two folders, or counts the others.
func folderList(names []string) string {
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > 2 {
		return fmt.Sprintf("%s and %d more", names[0], len(names)-1)
	}
	return strings.Join(names, " and ")
}
