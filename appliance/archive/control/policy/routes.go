package policy

import (
	"context"
	"slices"

	"signalbox/appliance/archive/control/batch"
	"signalbox/store"
)

// Targets are the daemons to which a policy needs a route from its source.
type Targets struct {
	Source  *batch.Machine
	Daemons []*batch.Machine
	// Undecided: more copies are wanted, and the rule leaves open which of several daemons get them.
	Undecided bool
}

// Targets finds the routes that a policy needs, whether they exist or not.
func (s *Service) Targets(ctx context.Context, ref string) (t Targets, err error) {
	routes, err := s.o.Routes.List(ctx, false)
	if err != nil {
		return t, err
	}
	err = s.view(ctx, func(_ store.Reader, w *world) error {
		w.setRoutes(routes)
		p, err := w.find(ref)
		if err == nil {
			t = w.targets(p)
		}
		return err
	})
	return t, err
}

// targets are the daemons that the rule names. Without To, a route is the user's consent to copy there, so an unnamed daemon
// gets one only if the number of copies leaves no choice.
func (w *world) targets(p *Policy) Targets {
	r := &p.Rule
	t := Targets{Source: w.machine(r.Source)}
	lacking := r.openCopies()
	places := slices.Concat(r.On, r.To)
	if len(r.To) == 0 && lacking > 0 {
		others := w.others(r)
		routed := slices.DeleteFunc(slices.Clone(others), func(at Place) bool {
			return !w.routeInvites(p, way{t.Source.No, w.machine(at.Daemon).No})
		})
		if len(others) > lacking {
			others, t.Undecided = routed, len(routed) < lacking
		}
		places = append(places, others...)
	}
	for _, at := range places {
		if m := w.machine(at.Daemon); m.No != 0 && t.Source.No != 0 && !slices.Contains(t.Daemons, m) {
			t.Daemons = append(t.Daemons, m)
		}
	}
	return t
}
