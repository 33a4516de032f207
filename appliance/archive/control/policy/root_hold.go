package policy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/store"
)

// othersPatience is how long a small change waits to learn of the rest of its root, which may never rest.
const othersPatience = 15 * time.Minute

// heldChange is the part of a loose file or folder in the hold of its root. It lasts until that is restored or approved,
// whatever becomes of the others. The zero value is none.
type heldChange struct {
	root     string
	content  string // as in change
	passed   bool
	why      string
	since    time.Time
	approved bool // for this content
}

func (h heldChange) isOpen() bool { return h.why != "" && !h.approved }

// rootHolds are the holds of roots, by the resources that are part of them.
type rootHolds struct {
	heldChanges map[sourceResource]heldChange
	storedHolds map[sourceResource]heldChange // as in the database
	heldWith    map[sourceResource]*HeldRefresh
	postponed   map[sourceResource]time.Time // refreshes that wait to learn of the rest of their root, and until when
	passed      map[sourceState]passedRefresh
}

func (w *world) loadRootHolds(tx store.Reader) (err error) {
	if w.storedHolds, err = selectHeldChanges(tx); err != nil {
		return err
	}
	w.heldChanges, w.heldWith = maps.Clone(w.storedHolds), map[sourceResource]*HeldRefresh{}
	w.postponed, w.passed = map[sourceResource]time.Time{}, map[sourceState]passedRefresh{}
	for _, p := range w.policies {
		if p.Rule.guardsRoots() {
			err = cmp.Or(err, selectPassedRefreshes(tx, p, w.now.Add(-p.Rule.togetherWindow()), w.passed))
		}
	}
	return err
}

func (r *Rule) guardsRoots() bool { return r.Refresh && r.RefreshLimit != 100 }

// guardRoots brings the policy's holds of roots up to date with the inventories.
func (pl *planner) guardRoots() {
	if !pl.p.Rule.guardsRoots() {
		return
	}
	list, known := pl.changes(), map[string]bool{}
	for i := range list {
		pl.followHeld(&list[i])
		known[list[i].resourceID] = true
	}
	maps.DeleteFunc(pl.heldChanges, func(of sourceResource, _ heldChange) bool { return of.policyNo == pl.p.No && !known[of.resourceID] })
	for _, changes := range byRoot(list) {
		pl.guardRoot(pl.together(changes))
		pl.presentHold(changes)
	}
}

// followHeld renews or ends the record of a change, and has the change count as that record says.
func (pl *planner) followHeld(c *change) {
	of := sourceResource{pl.p.No, c.resourceID}
	h, found := pl.heldChanges[of]
	isSame, isGone := h.content == c.content, c.content == ""
	switch {
	case !found:
	case c.uncopied != nil && pl.isPutBack(*c.uncopied, h.content, h.since):
		delete(pl.heldChanges, of)
	case c.unknown:
		c.awaited = c.awaited && !h.isOpen()
	case h.approved && isSame && (c.rewritten > 0 || isGone && pl.now.Sub(c.at) < copies.DeletionKept):
		c.rewritten = 0
	case h.approved, c.rewritten == 0 && !isGone && !(h.passed && isSame):
		delete(pl.heldChanges, of)
	default:
		c.passed, c.rewritten = c.passed || c.rewritten == 0 && !isGone, max(c.rewritten, 1)
		h.content, h.passed = c.content, c.passed
		pl.heldChanges[of] = h
	}
}

// together leaves out what was merely deleted, and takes for unchanged what changed long before the latest, as while the target was away.
func (pl *planner) together(all []change) (list []change) {
	var latest time.Time
	for _, c := range all {
		if c.rewritten > 0 && c.at.After(latest) {
			latest = c.at
		}
	}
	for _, c := range all {
		isHeld := pl.heldChanges[sourceResource{pl.p.No, c.resourceID}].isOpen()
		if !isHeld && latest.Sub(c.at) > pl.p.Rule.togetherWindow() {
			c.rewritten = 0
		}
		if c.content != "" || c.unknown || c.rewritten > 0 {
			list = append(list, c)
		}
	}
	return list
}

// guardRoot holds the small changes of a root, postpones them, or lets them pass.
func (pl *planner) guardRoot(list []change) {
	limit := pl.p.Rule.RefreshLimit
	if rootRisk(list, limit, true) == "" {
		return
	}
	var fresh, pending []change
	var held []sourceResource
	for _, c := range list {
		switch of := (sourceResource{pl.p.No, c.resourceID}); {
		case pl.heldChanges[of].isOpen():
			held = append(held, of)
		case c.unknown && !c.since.IsZero() && c.isPooled(limit):
			pl.postponed[of] = c.since.Add(othersPatience)
		case c.rewritten > 0 && c.joinsHold(limit):
			fresh = append(fresh, c)
			if !c.passed {
				pending = append(pending, c)
			}
		}
	}
	if len(fresh) == 0 || len(pending)+len(held) == 0 {
		return
	}
	isOverdue := slices.ContainsFunc(pending, func(c change) bool { return pl.now.Sub(c.since) >= othersPatience })
	mayGrow := slices.ContainsFunc(list, func(c change) bool { return c.awaited && c.isPooled(limit) })
	why := rootRisk(list, limit, false)
	if why == "" || mayGrow && !isOverdue {
		for _, c := range pending {
			pl.postponed[sourceResource{pl.p.No, c.resourceID}] = c.since.Add(othersPatience)
		}
		return
	}
	for _, c := range fresh {
		pl.heldChanges[sourceResource{pl.p.No, c.resourceID}] = heldChange{root: c.root, content: c.content, passed: c.passed, why: why, since: pl.now}
	}
	for _, of := range held {
		h := pl.heldChanges[of]
		h.why = why
		pl.heldChanges[of] = h
	}
}

// presentHold gives the held changes of a root one ID. It follows from their contents, so that an approval covers only what was shown.
func (pl *planner) presentHold(list []change) {
	var states, targets []string
	var views []*HeldRefresh
	for _, c := range list {
		of := sourceResource{pl.p.No, c.resourceID}
		h := pl.heldChanges[of]
		if !h.isOpen() {
			continue
		}
		view := &HeldRefresh{sourceResource: of, Root: h.root, Why: h.why, Since: h.since, takesNew: true, passed: h.passed}
		for _, r := range pl.folders.bySource[of] {
			view.takesNew = view.takesNew && r.Deleted.Count == r.PassingMail
			if m := pl.machines[r.CopyDaemonNo]; m != nil {
				targets = append(targets, m.Name)
			}
		}
		pl.heldWith[of], views, states = view, append(views, view), append(states, c.resourceID+" "+h.content)
	}
	slices.Sort(states)
	slices.Sort(targets)
	id, target := uuid.NewSHA1(pl.p.ID, []byte(strings.Join(states, "\n"))), strings.Join(slices.Compact(targets), " and ")
	for _, view := range views {
		view.Preview, view.Target = id, target
	}
}

// postpone keeps refreshes out of the queue that guardRoot cannot judge yet. It returns when a wait ends; zero: nothing waits.
func (w *world) postpone(p *Policy, plan Plan) (next time.Time) {
	for of, until := range w.postponed {
		if of.policyNo == p.No && until.After(w.now) {
			next = batch.Earlier(next, until)
		}
	}
	for i := range plan.Decisions {
		if d := &plan.Decisions[i]; d.Step != nil && d.Step.Request.Refresh {
			d.postponed = w.postponed[sourceResource{p.No, d.Step.Request.ResourceID}].After(w.now)
		}
	}
	return next
}

// storeRootHolds writes what guardRoots has changed, and notifies once of each hold that begins.
func (s *Service) storeRootHolds(w *world, p *Policy, write func(func(*store.Tx, *Policy) error) error) error {
	var changed []sourceResource
	wasHeld, begun := map[string]bool{}, map[string]bool{}
	for of, h := range w.storedHolds {
		if of.policyNo != p.No {
			continue
		}
		wasHeld[h.root] = wasHeld[h.root] || h.isOpen()
		if _, stays := w.heldChanges[of]; !stays {
			changed = append(changed, of)
		}
	}
	for of, h := range w.heldChanges {
		if of.policyNo == p.No && h != w.storedHolds[of] {
			changed = append(changed, of)
			begun[h.root] = h.isOpen() && !wasHeld[h.root] || begun[h.root]
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return write(func(tx *store.Tx, p *Policy) (err error) { // at once, since a part of a hold may be below the limit
		for _, of := range changed {
			if h, stays := w.heldChanges[of]; stays {
				err = cmp.Or(err, putHeldChange(tx, of, h))
			} else {
				err = cmp.Or(err, deleteHeldChange(tx, of))
			}
		}
		for root, isNew := range begun {
			if isNew {
				err = cmp.Or(err, s.o.NotifyHeld(tx, p, "root "+root))
			}
		}
		return err
	})
}

// approveRoots approves the holds of roots that have one of the IDs, and returns the other IDs.
func (w *world) approveRoots(tx *store.Tx, policyNo int64, ids []uuid.UUID) (others []uuid.UUID, err error) {
	asked, found := map[uuid.UUID]bool{}, map[uuid.UUID]bool{}
	for _, id := range ids {
		asked[id] = true
	}
	for of, view := range w.heldWith {
		if of.policyNo == policyNo && asked[view.Preview] {
			h := w.heldChanges[of]
			h.approved, found[view.Preview] = true, true
			err = cmp.Or(err, putHeldChange(tx, of, h))
		}
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id uuid.UUID) bool { return found[id] }), err
}
