package api

import (
	"context"
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	ways "signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func (a *API) listRoutes(w http.ResponseWriter, c *call) error {
	q := c.query()
	removed := q.flag("include_removed", false)
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	list, err := s.Routes.List(c.Context(), removed)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(list, a.showRoute))
}

// replyRoute answers with a route. With a wait, it waits as long for the verdict of the probe that is under way.
func (a *API) replyRoute(w http.ResponseWriter, c *call, status int, name string, wait time.Duration) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	v, updates, err := s.Routes.Show(c.Context(), name)
	if err != nil {
		return err
	}
	if wait > 0 && probing(&v) {
		watch := a.Hub.Watch(archive.RouteKey(v.No))
		defer watch.Stop()
		timer := a.opts.Clock.NewTimer(wait)
		defer timer.Stop()
		for over := false; probing(&v) && !over; {
			if v, updates, err = s.Routes.Show(c.Context(), v.ID.String()); err != nil {
				return err
			}
			if !probing(&v) {
				break
			}
			select {
			case <-watch.C():
			case <-timer.C():
				over = true
			case <-c.Context().Done():
				return context.Cause(c.Context())
			}
		}
	}
	return reply(w, c, status, shape.RouteDetail{Route: a.showRoute(&v), Updates: each(updates, showRouteUpdate)})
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

func (a *API) getRoute(w http.ResponseWriter, c *call) error {
	q := c.query()
	wait := q.wait()
	if err := q.err(); err != nil {
		return err
	}
	return a.replyRoute(w, c, http.StatusOK, c.PathValue("id"), wait)
}

func (a *API) createRoute(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("name", "kind", "source", "target", "source_root", "target_root", "shared_marker", "ssh", "bandwidth", "hours")
	n := ways.New{Name: b.required("name"), Rsync: b.sshLogin(), SourceRoot: optional.Value(b.text("source_root")),
		TargetRoot: optional.Value(b.text("target_root")), SharedMarker: optional.Value(b.text("shared_marker"))}
	if word := b.text("kind"); word != nil {
		if n.Kind = pb.RouteKind(enumValue(n.Kind.Descriptor(), *word)); n.Kind == 0 {
			b.bad("kind", "must be automatic, shared_directory, direct, relayed or rsync_ssh")
		}
	}
	if c := b.routeLimits(); optional.Value(c.Bandwidth) != 0 || optional.Value(c.Hours) != "" {
		n.Options = &pb.RouteOptions{BandwidthBytesPerSecond: optional.Value(c.Bandwidth), Schedule: optional.Value(c.Hours)}
	}
	for _, end := range []struct {
		name string
		to   *uuid.UUID
	}{{"source", &n.Source}, {"target", &n.Target}} {
		if id := b.id(end.name); id != nil {
			*end.to = *id
		} else if !b.has(end.name) {
			b.bad(end.name, "is required")
		}
	}
	if err := b.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	s.learnRoots(c.Context(), n)
	id, err := s.Routes.Create(a.audited(c, "route.create", "route", map[string]any{"name": n.Name}), n)
	if err != nil {
		return err
	}
	return a.replyRoute(w, c, http.StatusCreated, id.String(), 0)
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

// routeLimits reads bandwidth and hours. null takes a limit away, as 0 and "always" do.
func (b *body) routeLimits() (c ways.Change) {
	if b.has("bandwidth") {
		c.Bandwidth = new(uint64(optional.Value(b.long("bandwidth", 0))))
	}
	if b.has("hours") {
		h, err := hours.Parse(optional.Value(b.text("hours")))
		if err != nil {
			b.bad("hours", "%s", err)
		}
		c.Hours = new(h.String())
	}
	return c
}

func (a *API) setRoute(w http.ResponseWriter, c *call) error {
	q := c.query()
	wait := q.wait()
	if err := q.err(); err != nil {
		return err
	}
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("bandwidth", "hours")
	change, facts := b.routeLimits(), map[string]any{}
	if change.Bandwidth != nil {
		facts["bandwidth"] = *change.Bandwidth
	}
	if change.Hours != nil {
		facts["hours"] = *change.Hours
	}
	if len(facts) == 0 {
		b.bad("bandwidth", "or hours is required")
	}
	if err := b.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	if err := s.Routes.Set(a.audited(c, "route.update", "route", facts), id, change); err != nil {
		return err
	}
	return a.replyRoute(w, c, http.StatusOK, id.String(), wait)
}

func (a *API) testRoute(w http.ResponseWriter, c *call) error {
	q := c.query()
	wait := q.wait()
	if err := q.err(); err != nil {
		return err
	}
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	if err := s.Routes.Test(a.audited(c, "route.test", "route", nil), id); err != nil {
		return err
	}
	return a.replyRoute(w, c, http.StatusAccepted, id.String(), wait)
}

func (a *API) removeRoute(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	if err := s.Routes.Remove(a.audited(c, "route.remove", "route", nil), id, true); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
