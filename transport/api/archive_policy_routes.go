package api

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	ways "signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// probePatience is how long one request waits for the probes of all its routes.
const probePatience = 30 * time.Second

func (a *API) createPolicyRoutes(c *call, _ shape.NoFields) (out shape.PolicyRoutes, err error) {
	t, err := a.Archive.Policies.Targets(c.Context(), c.PathValue("id"))
	if err != nil {
		return out, err
	}
	out = shape.PolicyRoutes{Routes: make([]shape.PolicyRoute, len(t.Daemons)), Undecided: t.Undecided}
	ids := make([]uuid.UUID, len(t.Daemons))
	for i, target := range t.Daemons {
		r := &out.Routes[i]
		r.Source, r.Target = *showMachine(t.Source), *showMachine(target)
		ids[i], r.Created, err = a.ensureRoute(c, t.Source, target)
		if fault.Is(err, fault.Invalid) || fault.Is(err, fault.Conflict) { // one unfit daemon must not keep the others from their routes
			r.Error = optional.Of(fault.Message(err))
		} else if err != nil {
			return out, err
		}
	}
	deadline := a.opts.Clock.Elapsed() + probePatience
	for i, id := range ids {
		if id == uuid.Nil {
			continue
		}
		detail, err := a.routeDetail(c, id.String(), deadline-a.opts.Clock.Elapsed())
		if err != nil {
			return out, err
		}
		out.Routes[i].Route = &detail.Route
	}
	return out, nil
}

// ensureRoute is Routes.Ensure, with an audit entry for a new route.
func (a *API) ensureRoute(c *call, source, target *batch.Machine) (id uuid.UUID, created bool, err error) {
	n := ways.New{Name: archive.AutoRouteName(source.Name, target.Name), Source: source.ID, Target: target.ID}
	a.Archive.learnRoots(c.Context(), n)
	meta := map[string]any{"name": n.Name}
	if policy := c.PathValue("id"); policy != "" {
		meta["policy"] = policy
	}
	return a.Archive.Routes.Ensure(a.audited(c, "route.create", "route", meta), n, false)
}
