package policy

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// comparePatience is how long a folder waits for its comparisons. One that changes all the time never gets them.
const comparePatience = time.Minute

func (pl *planner) wish(c *copies.Content, source, to *copies.Copy) copies.Wish {
	return copies.Wish{DaemonNo: source.DaemonNo, ResourceID: source.ResourceID, CopyDaemonNo: to.DaemonNo, CopyResourceID: to.ResourceID,
		PolicyNo: pl.p.No, Key: c.Key}
}

// wishes are the comparisons that the policy needs for a listed folder. An equal copy gets one too, which adopts it.
func (pl *planner) wishes(c *copies.Content, source *copies.Copy) (list []copies.Wish) {
	for _, m := range pl.daemons {
		if m.No == source.DaemonNo || !pl.mayCopyTo(pl.p, m) {
			continue
		}
		found := slices.DeleteFunc(slices.Clone(pl.folders.byName[inventory.NameOf(source.Summary)]), func(x *copies.Copy) bool {
			return x.DaemonNo != m.No || x.Summary.GetRelativeDir() != source.Summary.GetRelativeDir() || x.Summary.GetProblem() != "" && !x.Complete
		})
		for _, x := range found {
			if pl.upstream(x) == nil && !archive.IsLink(source.Summary) {
				list = append(list, pl.wish(c, source, x))
			}
		}
	}
	return list
}

// compares is false for a folder that backups keep, unless a policy is to evict it.
func (pl *planner) compares(source *copies.Copy) bool {
	return !pl.p.Rule.Refresh || slices.ContainsFunc(pl.policies, func(q *Policy) bool {
		return q.Rule.evictsFolders() && q.Rule.Source == source.DaemonID && q.selects(source)
	})
}

// evictedWishes are those for the files that have left the folder of a key.
func (w *world) evictedWishes(key string) (list []copies.Wish) {
	for _, g := range w.givenUp[key] {
		for _, x := range w.folders.byName[g.name] {
			if g.listed && x.DaemonNo != g.daemonNo && x.Complete && w.folders.byID[spotOf(x)].Content.Key != key {
				list = append(list, copies.Wish{DaemonNo: g.daemonNo, ResourceID: g.resourceID, CopyDaemonNo: x.DaemonNo, CopyResourceID: x.ResourceID,
					JobNo: g.jobNo, Key: key})
			}
		}
	}
	return list
}

// pendingChecks stands for the checks by content that the evictions of a key wait for. They are made without being wished for.
func (w *world) pendingChecks(key string) (list []copies.Wish) {
	for _, g := range w.givenUp[key] {
		if w.whereabouts[g.jobNo].Pending {
			list = append(list, copies.Wish{JobNo: g.jobNo, Key: key})
		}
	}
	return list
}

// pendingWishes are the wishes of all policies that have no current comparison.
func (w *world) pendingWishes() (pending []copies.Wish) {
	current := map[copies.Wish]bool{}
	for _, c := range w.contents {
		for _, r := range c.Relations {
			current[unkeyed(r.Wish)] = true
		}
	}
	add := func(list []copies.Wish) {
		for _, wish := range list {
			if !current[unkeyed(wish)] {
				pending, current[unkeyed(wish)] = append(pending, wish), true
			}
		}
	}
	for _, p := range w.policies {
		pl := w.planner(p)
		for _, m := range pl.folders.byID {
			// A corrupt folder is listed under the key that it should have, which no comparison of its files confirms.
			if x := m.Copy; x.DaemonID == p.Rule.Source && p.selects(x) && x.Complete && x.Damaged == 0 && pl.compares(x) {
				add(pl.wishes(m.Content, x))
			}
		}
	}
	for key, list := range w.givenUp {
		if back := w.folders.byID[spot{list[0].daemonNo, list[0].resourceID}].Content; back == nil || back.Key != key {
			add(w.evictedWishes(key))
			add(w.pendingChecks(key))
		}
	}
	return pending
}

// waits remembers since when comparisons have been pending.
type waits struct {
	mu    sync.Mutex
	since map[copies.Wish]time.Time
}

// note sets world.comparing and world.unwished.
func (ws *waits) note(w *world) {
	pending := w.pendingWishes()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	since := map[copies.Wish]time.Time{}
	w.comparing = map[string]time.Time{}
	for _, wish := range pending {
		id := unkeyed(wish)
		if w.folders.rows[id] == nil && wish.CopyDaemonNo != 0 {
			w.unwished = append(w.unwished, wish)
		}
		// A stored tree may stand in for that of a daemon which is offline, so that one is waited for as long as any other.
		since[id] = clock.Sooner(ws.since[id], w.now)
		if since[id].After(w.comparing[wish.Key]) {
			w.comparing[wish.Key] = since[id]
		}
	}
	ws.since = since
}

// awaitComparisons holds a folder back while it is being compared. If that takes too long, it is copied without a comparison,
// but only once in each interval.
func (w *world) awaitComparisons(p *Policy, key string) (outcome, bool) {
	since, pending := w.comparing[key]
	until := since.Add(comparePatience)
	for _, a := range w.attempts[key] {
		if a.state == batch.Done && a.endedAt.After(since) && a.key != key && a.endedAt.Add(p.Rule.Every).After(until) {
			until = a.endedAt.Add(p.Rule.Every)
		}
	}
	o := waitf("it is being compared with its copies")
	o.retryAt = until
	return o, pending && w.now.Before(until)
}

// loadCompared is load after all comparisons that can be made now.
func (s *Service) loadCompared(ctx context.Context, first func(store.Reader, *world) error) (*world, error) {
	w, err := s.load(ctx, first)
	if err != nil || len(w.comparing) == 0 {
		return w, err
	}
	if err := s.o.Copies.Want(ctx, w.unwished); err != nil {
		return nil, err
	}
	patient, cancel := context.WithTimeout(ctx, lookPatience)
	defer cancel()
	if err := s.o.Copies.Compare(patient); err != nil && patient.Err() == nil {
		return nil, err
	}
	return s.load(ctx, first)
}

func anyWorld(store.Reader, *world) error { return nil }

func isFolderKey(key string) bool { return strings.HasPrefix(key, "tree:") }
