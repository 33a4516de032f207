package policy

import (
	"context"
	"fmt"
	"slices"

	"signalbox/store"
)

// unsavedNo is the number of no policy, so nothing is stored for it.
const unsavedNo = -1

// Preview is a fresh Plan for a rule that is not saved. The policy goes on as it is.
func (s *Service) Preview(ctx context.Context, ref string, r Rule) (v View, plan Plan, err error) {
	var (
		p       *Policy
		saved   Rule
		enabled bool
	)
	propose := func(w *world) (_ *Policy, err error) {
		if p, err = w.find(ref); err != nil {
			return nil, err
		}
		next := r
		if err := w.completeRule(p, &next); err != nil {
			return nil, err
		}
		saved, enabled = p.Rule, p.Enabled
		p.Rule, p.Enabled = next, false
		return p, nil
	}
	notes, err := s.lookForFound(ctx, propose)
	if err != nil {
		return v, plan, err
	}
	// Comparisons are stored, so only the saved rules may ask for them.
	if _, err := s.loadCompared(ctx, anyWorld); err != nil {
		return v, plan, err
	}
	w, err := s.load(ctx, func(tx store.Reader, w *world) (err error) {
		if _, err = propose(w); err != nil {
			return err
		}
		if v, err = viewOf(tx, w, p); err != nil {
			return err
		}
		if !enabled {
			var trash []string
			trash, err = trashNotes(tx, p)
			notes = append(trash, notes...)
		}
		if p.Rule.Source != saved.Source { // saving forgets what is known of the former source
			p.No = unsavedNo
		}
		return err
	})
	if err != nil {
		return v, plan, err
	}
	if !slices.Equal(saved.Ignore, p.Rule.Ignore) {
		notes = append(notes, "existing copies are compared by the new ignore patterns once the change is saved")
	}
	notes = append(notes, w.assumeRoutes(p)...)
	plan = w.plan(p)
	s.foreseeRefusals(ctx, &plan)
	plan.Notes.Add(notes...)
	return v, plan, nil
}

// assumeRoutes adds the routes that are created after a rule is saved, and names them.
func (w *world) assumeRoutes(p *Policy) (notes []string) {
	t := w.targets(p)
	for _, m := range t.Daemons {
		if _, exists := w.routes[way{t.Source.No, m.No}]; !exists {
			w.routes[way{t.Source.No, m.No}] = true
			notes = append(notes, fmt.Sprintf("this assumes a route from %s to %s, which does not exist yet", t.Source.Name, m.Name))
		}
	}
	return notes
}
