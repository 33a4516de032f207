package api

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	ways "signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func (a *API) listRoutes(c *call, q shape.RoutesQuery) ([]shape.Route, error) {
	list, err := a.Archive.Routes.List(c.Context(), q.IncludeRemoved)
	if err != nil {
		return nil, err
	}
	return each(list, a.showRoute), nil
}

// routeDetail reads a route, after waiting that long for a running probe.
func (a *API) routeDetail(c *call, name string, wait time.Duration) (out shape.RouteDetail, err error) {
	v, updates, err := a.Archive.Routes.Show(c.Context(), name)
	if err != nil {
		return out, err
	}
	if wait > 0 && probing(&v) {
		watch := a.Hub.Watch(archive.RouteKey(v.No))
		defer watch.Stop()
		timer := a.opts.Clock.NewTimer(wait)
		defer timer.Stop()
		for over := false; probing(&v) && !over; {
			if v, updates, err = a.Archive.Routes.Show(c.Context(), v.ID.String()); err != nil {
				return out, err
			}
			if !probing(&v) {
				break
			}
			select {
			case <-watch.C():
			case <-timer.C():
				over = true
			case <-c.Context().Done():
				return out, context.Cause(c.Context())
			}
		}
	}
	return shape.RouteDetail{Route: a.showRoute(&v), Updates: each(updates, showRouteUpdate)}, nil
}

// probing reports whether a verdict is to come: a side that is online owes an answer.
func probing(v *ways.View) bool {
	owes := func(d *ways.Daemon, s *ways.Side) bool {
		switch {
		case !d.Online || s == nil:
			return false
		case !s.Accepted:
			return s.Error == nil // else it refused
		}
		return s.LastSequence <= s.FreshAfter || s.State == pb.RouteState_ROUTE_STATE_PROVISIONING || s.State == pb.RouteState_ROUTE_STATE_PROBING
	}
	return v.RemovedAt.IsZero() && !v.Broken && (owes(&v.Source, v.SourceSide) || owes(&v.Target, v.TargetSide))
}

func (a *API) getRoute(c *call, q shape.WaitQuery) (shape.RouteDetail, error) {
	return a.routeDetail(c, c.PathValue("id"), q.Wait.Duration())
}

func (a *API) createRoute(c *call, body deferred[shape.NewRoute]) (out shape.RouteDetail, err error) {
	in, checks := body.decode()
	n := ways.New{Name: in.Name, Kind: in.Kind.Proto(), Source: in.Source.ID(), Target: in.Target.ID(),
		SourceRoot: in.SourceRoot, TargetRoot: in.TargetRoot, SharedMarker: in.SharedMarker}
	if l := in.SSH; l != nil {
		n.Rsync = &pb.RsyncEndpoint{Host: l.Host, Port: uint32(l.Port), User: l.User, HostKey: l.HostKey, KeyRef: l.Key}
	}
	if l := routeChange(in.RouteLimits, checks); optional.Value(l.Bandwidth) != 0 || optional.Value(l.Hours) != "" {
		n.Options = &pb.RouteOptions{BandwidthBytesPerSecond: optional.Value(l.Bandwidth), Schedule: optional.Value(l.Hours)}
	}
	for _, side := range []string{"source", "target"} {
		if !checks.Has(side) { // the service refuses a null
			checks.Bad(side, "is required")
		}
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	a.Archive.learnRoots(c.Context(), n)
	id, err := a.Archive.Routes.Create(a.audited(c, "route.create", "route", map[string]any{"name": n.Name}), n)
	if err != nil {
		return out, err
	}
	out, err = a.routeDetail(c, id.String(), 0)
	out.Warnings = hours.Warnings(optional.Value(in.Hours.Value))
	return out, err
}

// learnRoots asks for the storage of a daemon that has never told it, where the route leaves the choice of a root to control.
// If no answer comes soon, Create says what is missing.
func (s *Archive) learnRoots(ctx context.Context, n ways.New) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for daemon, root := range map[uuid.UUID]string{n.Source: n.SourceRoot, n.Target: n.TargetRoot} {
		if known, err := s.Inventory.Storage(ctx, daemon); root != "" || err != nil || len(known) > 0 {
			continue
		}
		q := &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE}
		if _, wait, err := s.Inventory.Query(ctx, daemon, q, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW); err == nil {
			_, _ = wait(ctx)
		}
	}
}

func routeChange(in shape.RouteLimits, checks *checks) (c ways.Change) {
	if in.Bandwidth.Set {
		c.Bandwidth = new(uint64(optional.Value(in.Bandwidth.Value)))
	}
	if in.Hours.Set {
		h, err := hours.Parse(optional.Value(in.Hours.Value))
		if err != nil {
			checks.Bad("hours", "%s", err)
		}
		c.Hours = new(h.String())
	}
	return c
}

func (a *API) setRoute(c *call, q shape.WaitQuery, body deferred[shape.RouteLimits]) (out shape.RouteDetail, err error) {
	id := c.id("id")
	in, checks := body.decode()
	change, facts := routeChange(in, checks), map[string]any{}
	if change.Bandwidth != nil {
		facts["bandwidth"] = *change.Bandwidth
	}
	if change.Hours != nil {
		facts["hours"] = *change.Hours
	}
	if len(facts) == 0 {
		checks.Bad("bandwidth", "or hours is required")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	if err := a.Archive.Routes.Set(a.audited(c, "route.update", "route", facts), id, change); err != nil {
		return out, err
	}
	out, err = a.routeDetail(c, id.String(), q.Wait.Duration())
	out.Warnings = hours.Warnings(optional.Value(in.Hours.Value))
	return out, err
}

func (a *API) testRoute(c *call, q shape.WaitQuery) (out shape.RouteDetail, err error) {
	id := c.id("id")
	if err := a.Archive.Routes.Test(a.audited(c, "route.test", "route", nil), id); err != nil {
		return out, err
	}
	return a.routeDetail(c, id.String(), q.Wait.Duration())
}

func (a *API) removeRoute(c *call) (none, error) {
	return none{}, a.Archive.Routes.Remove(a.audited(c, "route.remove", "route", nil), c.id("id"), true)
}
