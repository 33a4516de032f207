package policy

import (
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/clock"
)

// When a policy may copy to a daemon that it does not name.

func (w *world) setRoutes(routes []route.View) {
	w.routes, w.autoRouted = map[way]bool{}, map[way]time.Time{}
	var byUser []way
	for _, r := range routes {
		k := way{r.Source.Ref.No, r.Target.Ref.No}
		w.routes[k] = w.routes[k] || r.Verdict.Ready
		if archive.IsAutoRouteName(r.Name) {
			w.autoRouted[k] = clock.Sooner(w.autoRouted[k], r.CreatedAt)
		} else {
			byUser = append(byUser, k)
		}
	}
	for _, k := range byUser {
		delete(w.autoRouted, k)
	}
}

// openCopies is how many copies the rule wants beside those of its source and of On.
func (r *Rule) openCopies() int {
	if r.GiveUp == nil {
		return r.Copies - len(r.On) - 1
	}
	return r.Copies - len(r.On)
}

// routeInvites reports a route that stands for the user's consent to copy to its target. One that a single job, repair or restore
// has created does not, unless it was there for the policy's first dry run.
func (w *world) routeInvites(p *Policy, k way) bool {
	if _, routed := w.routes[k]; !routed {
		return false
	}
	since, isAuto := w.autoRouted[k]
	if !isAuto || !since.After(p.CreatedAt) {
		return true
	}
	return slices.ContainsFunc(w.policies, func(q *Policy) bool { return w.wouldCreateRoute(&q.Rule, k, since) })
}

// wouldCreateRoute reports whether saving the rule would have created the route, with the daemons that had joined at that time.
func (w *world) wouldCreateRoute(r *Rule, k way, at time.Time) bool {
	target := w.machines[k.to]
	if target == nil || w.machine(r.Source).No != k.from {
		return false
	}
	if r.names(target.ID) {
		return true
	}
	if len(r.To) > 0 || r.openCopies() <= 0 {
		return false
	}
	choice := slices.DeleteFunc(w.others(r), func(p Place) bool { return w.machine(p.Daemon).JoinedAt.After(at) })
	return len(choice) <= r.openCopies()
}

// mustBeNamed reports a daemon that gets no further copy of the content because the policy does not name it. The content has so
// many copies that count.
func (pl *planner) mustBeNamed(c *copies.Content, m *batch.Machine, have int) bool {
	if pl.p.Rule.names(m.ID) {
		return false
	}
	if isTorrent(c) && pl.hasClient(m.No) && !pl.needsUnnamedClient(c, have) {
		return true
	}
	invited := slices.ContainsFunc(c.Copies, func(x *copies.Copy) bool { return x.Sound() && pl.routeInvites(pl.p, way{x.DaemonNo, m.No}) })
	return !invited && pl.sender(c, m.No) != nil
}

// needsUnnamedClient reports a torrent that would lack copies even if all the places that the rule names had theirs. A client
// seeds what it gets, so it does not stand in for one of those places, and gets nothing that was deleted at the source.
func (pl *planner) needsUnnamedClient(c *copies.Content, have int) bool {
	r := &pl.p.Rule
	if pl.dropped(pl.p, c) && !pl.evicted(pl.p, c) {
		return false
	}
	have += len(pl.missing(r, c))
	if source := pl.p.source(c); r.GiveUp == nil && (source == nil || !source.Sound()) {
		have++
	}
	return have < r.Copies
}
