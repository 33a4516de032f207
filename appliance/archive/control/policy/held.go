package policy

import (
	"context"
	"time"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/held"
	"signalbox/appliance/term"
	"signalbox/store"
)

// The states of a held eviction.
const (
	evictionHeld     = "held"
	evictionAbsent   = "absent" // held, and not listed: the source reports that it no longer has the content
	evictionApproved = "approved"
	evictionSkipped  = "skipped"
)

// heldKey is one policy's eviction of one piece of content.
type heldKey struct {
	policyNo int64
	content  string
}

// restoreHolds is what a restore keeps policies from evicting.
type restoreHolds struct {
	// since has the policies whose source has not listed its content since the restore, with the time of that. The inventory of
	// the backup does not show all that came due after it, so until then everything that is due is held.
	since     map[int64]time.Time
	evictions map[heldKey]string
}

// HeldWork holds the evictions that are due after a restore. Policies go on making copies.
func (s *Service) HeldWork() held.Source { return heldEvictions{s} }

type heldEvictions struct{ *Service }

func (heldEvictions) Hold(tx *store.Tx) error {
	if err := markRestored(tx); err != nil {
		return err
	}
	w, err := loadPolicies(tx)
	if err != nil || len(w.restore.since) == 0 {
		return err
	}
	if w.contents, err = copies.Load(tx, w.now, 0); err != nil {
		return err
	}
	if w.restore.evictions, err = selectHeldStates(tx, ""); err != nil {
		return err
	}
	due, _ := w.toHold()
	return insertHeld(tx, due)
}

func (heldEvictions) Held(tx store.Reader) ([]held.Item, error) { return selectHeld(tx) }

func (s heldEvictions) Decide(tx *store.Tx, it held.Item, d held.Decision) error {
	state := evictionSkipped
	if d.Run {
		state = evictionApproved
	}
	s.o.Queue.Changed(tx)
	return decideHeld(tx, it.ID, state)
}

// dueEviction is an eviction to hold, with the name of its content.
type dueEviction struct {
	heldKey
	name string
}

// toHold returns the due evictions that are not held yet, and the policies for which there will be no more.
func (w *world) toHold() (due []dueEviction, complete []int64) {
	for _, p := range w.policies {
		since, restored := w.restore.since[p.No]
		if !restored {
			continue
		}
		pl := w.planner(p)
		for _, c := range w.contents {
			key := heldKey{p.No, c.Key}
			if is, _ := pl.due(c); is && w.restore.evictions[key] == "" {
				due = append(due, dueEviction{key, c.Name})
			}
		}
		if w.listed[w.machine(p.Rule.Source).No].After(since) {
			complete = append(complete, p.No)
		}
	}
	return due, complete
}

// presenceChanges returns the new state of each held eviction whose content has left its source, or is back. The hold is kept
// meanwhile, because a disk may only be unmounted.
func (w *world) presenceChanges() map[heldKey]string {
	if len(w.restore.evictions) == 0 {
		return nil
	}
	present, changes := map[heldKey]bool{}, map[heldKey]string{}
	for _, p := range w.policies {
		for _, c := range w.contents {
			if key := (heldKey{p.No, c.Key}); w.restore.evictions[key] != "" {
				present[key] = p.source(c) != nil
			}
		}
	}
	for key, state := range w.restore.evictions {
		if state == evictionHeld && !present[key] {
			changes[key] = evictionAbsent
		} else if state == evictionAbsent && present[key] {
			changes[key] = evictionHeld
		}
	}
	return changes
}

// holdDue brings the held evictions up to date with newer inventories. The write wakes the next plan.
func (s *Service) holdDue(ctx context.Context, w *world) error {
	due, complete := w.toHold()
	changes := w.presenceChanges()
	if len(due)+len(complete)+len(changes) == 0 {
		return nil
	}
	return s.update(ctx, func(tx *store.Tx, _ *world) error {
		if err := insertHeld(tx, due); err != nil {
			return err
		}
		if err := setPresence(tx, changes); err != nil {
			return err
		}
		return clearRestored(tx, complete)
	})
}

// heldAfterRestore says what a restore has against evicting the content.
func (pl *planner) heldAfterRestore(c *copies.Content) (outcome, bool) {
	_, restored := pl.restore.since[pl.p.No]
	switch state := pl.restore.evictions[heldKey{pl.p.No, c.Key}]; {
	case state == evictionSkipped:
		o := waitf("a user skipped its eviction after a restore; " + term.RetryPolicy + " allows it again")
		o.calledOff = true
		return o, true
	case state == evictionHeld, state == evictionAbsent, state == "" && restored:
		return waitf("its eviction is held after a restore, until a user runs or skips it"), true
	}
	return outcome{}, false
}
