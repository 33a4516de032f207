package policy

import (
	"context"
	"slices"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/held"
	"signalbox/appliance/term"
	"signalbox/store"
)

// The states of a held eviction.
const (
	evictionHeld     = "held"
	evictionApproved = "approved"
	evictionSkipped  = "skipped"
)

// heldKey is one policy's eviction of one piece of content.
type heldKey struct {
	policyNo int64
	content  string
}

// HeldWork holds the evictions that are due after a restore. Policies go on making copies.
func (s *Service) HeldWork() held.Source { return heldEvictions{s} }

type heldEvictions struct{ *Service }

func (heldEvictions) Hold(tx *store.Tx) error {
	if err := markRestored(tx); err != nil {
		return err
	}
	w, err := loadPolicies(tx)
	if err != nil || !slices.ContainsFunc(w.policies, func(p *Policy) bool { return !p.restoredAt.IsZero() }) {
		return err
	}
	if w.contents, err = copies.Load(tx, w.now, 0); err != nil {
		return err
	}
	if w.holds, err = selectHeldStates(tx, ""); err != nil {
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
		if p.restoredAt.IsZero() {
			continue
		}
		pl := w.planner(p)
		for _, c := range w.contents {
			key := heldKey{p.No, c.Key}
			if is, _ := pl.due(c); is && w.holds[key] == "" {
				due = append(due, dueEviction{key, c.Name})
			}
		}
		if w.listed[w.machine(p.Rule.Source).No].After(p.restoredAt) {
			complete = append(complete, p.No)
		}
	}
	return due, complete
}

// holdDue brings the held evictions up to date with newer inventories. The write wakes the next plan.
func (s *Service) holdDue(ctx context.Context, w *world) error {
	due, complete := w.toHold()
	if len(due)+len(complete) == 0 {
		return nil
	}
	return s.update(ctx, func(tx *store.Tx, _ *world) error {
		if err := insertHeld(tx, due); err != nil {
			return err
		}
		return clearRestored(tx, complete)
	})
}

// heldAfterRestore says what a restore has against evicting the content.
func (pl *planner) heldAfterRestore(c *copies.Content) (outcome, bool) {
	switch state := pl.holds[heldKey{pl.p.No, c.Key}]; {
	case state == evictionSkipped:
		o := waitf("a user skipped its eviction after a restore; " + term.RetryPolicy + " allows it again")
		o.calledOff = true
		return o, true
	case state == evictionHeld, state == "" && !pl.p.restoredAt.IsZero():
		return waitf("its eviction is held after a restore, until a user runs or skips it"), true
	}
	return outcome{}, false
}
