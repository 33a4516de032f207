package policy

import (
	"fmt"
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
)

// In one interval of its policy, a copy is refreshed so often for attributes, and so often for the times of directories alone.
const (
	promptDrifts  = 10
	promptTouches = 2
)

// drifted is the comparison by which the copy at a daemon has every file, but not all directories and attributes; nil if there is none.
func (pl *planner) drifted(c *copies.Content, targetNo int64) *copies.Relation {
	for _, r := range c.Held {
		if r.CopyDaemonNo == targetNo && r.Drift.Any() && pl.refreshes(r, pl.p.source(c)) {
			return r
		}
	}
	return nil
}

// refreshes reports a comparison of the source that this policy has asked for, and may act on.
func (pl *planner) refreshes(r *copies.Relation, source *copies.Copy) bool {
	return pl.p.Rule.Refresh && r.PolicyNo == pl.p.No && source != nil && r.ResourceID == source.ResourceID
}

// outdatedDrifts are the comparisons of a source that the policy must wait for, although its files are the same.
func (pl *planner) outdatedDrifts(source copies.Member) (list []*copies.Relation) {
	for _, r := range source.Content.Relations {
		if pl.refreshes(r, source.Copy) && r.DriftOutdated(source.Copy.Summary, source.Copy.SeenAt) {
			list = append(list, r)
		}
	}
	return list
}

// followAttributes is the refresh of a copy that has drifted. The copy counts meanwhile.
func (pl *planner) followAttributes(c *copies.Content) (out outcome) {
	for _, r := range c.Held {
		if pl.drifted(c, r.CopyDaemonNo) != r || !pl.maySetAttributes(c, r.Copy) {
			continue
		}
		if until := pl.attributesPause(c, r); pl.now.Before(until) {
			if r.Drift.Entries.Count > 0 {
				out.why = fmt.Sprintf("its attributes keep changing, and the copy at %s follows after a pause", r.Copy.Daemon)
				out.retryAt = batch.Earlier(out.retryAt, until)
			}
			continue
		}
		o := pl.copyTo(c, Place{Daemon: r.Copy.DaemonID})
		if o.step == nil {
			out.note(o)
			continue
		}
		out.step, o.step.Request.ForAttributes = o.step, true
		out.why = driftText(c, r)
		return out
	}
	return out
}

func driftText(c *copies.Content, r *copies.Relation) string {
	return fmt.Sprintf("the copy at %s has other directories, modes, owners, times or hard links (%s)", r.Copy.Daemon, r.Drift.Names(c.Name))
}

// awaitedDrift tells of a copy that will follow when it is back; "" if there is none. The times of directories alone are not worth it.
func (pl *planner) awaitedDrift(c *copies.Content) string {
	for _, r := range c.Held {
		if !r.Copy.Online && r.Drift.Entries.Count > 0 && pl.drifted(c, r.CopyDaemonNo) == r {
			return driftText(c, r) + ", and " + r.Copy.Unreachable()
		}
	}
	return ""
}

// maySetAttributes leaves out a copy that is not the source's alone, and one that is away, which would hold up the other steps.
func (pl *planner) maySetAttributes(c *copies.Content, x *copies.Copy) bool {
	source := pl.p.source(c)
	_, routed := pl.routes[way{source.DaemonNo, x.DaemonNo}]
	_, collides := pl.collision(c, x.Location())
	return routed && !collides && source.Sound() && x.Sound() && x.Online && pl.mayCopyTo(pl.p, pl.machines[x.DaemonNo]) &&
		pl.rival(pl.folders.byID[spotOf(x)], true) == nil
}

// attributesPause is when a copy may be refreshed again that has had its share of such jobs. Otherwise a directory in which ignored
// files come and go would cause one after another.
func (pl *planner) attributesPause(c *copies.Content, r *copies.Relation) time.Time {
	share := promptDrifts
	if r.Drift.Entries.Count == 0 {
		share = promptTouches
	}
	var ends []time.Time
	for _, a := range pl.attempts[c.Key] {
		if a.forAttributes && a.state == batch.Done && a.targetNo == r.CopyDaemonNo {
			ends = append(ends, a.endedAt)
		}
	}
	if len(ends) < share {
		return time.Time{}
	}
	return ends[len(ends)-share].Add(pl.p.Rule.Every)
}
