package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// RouteKind is what the daemon does for its side of the routes of one kind (archive 6.1). Implementations are safe for concurrent
// use.
type RouteKind interface {
	// Check says what this daemon has against its side of the route: an unknown root, an end that is not configured. nil
	// when it fits. It touches no network.
	Check(r *pb.Route, side pb.ParticipantRole) *pb.ErrorDetail
	// Probe provisions this side where needed and looks whether it works; it may be repeated at any time. A retryable
	// error makes the route DEGRADED and is tried again, any other FAILED.
	Probe(ctx context.Context, p RouteProbe) (*pb.ProbeResult, error)
	// Remove takes away what Probe has left of this side; with provisioned also what it has set up elsewhere.
	Remove(ctx context.Context, p RouteProbe, provisioned bool) error
}

// RouteProbe is one side of a route to be probed.
type RouteProbe struct {
	Route *pb.Route
	Side  pb.ParticipantRole
	// Nonce is control's: 32 hex digits.
	Nonce string
	// Last is what was told last about this nonce, also by an earlier process; nil for the first probe.
	Last *pb.ProbeResult
}

type routeKey struct {
	id   uuid.UUID
	side pb.ParticipantRole
}

func (r *RouteRow) key() routeKey { return routeKey{id: r.ID, side: r.Side} }

// Retries of probes, and looks at routes that are ready.
var probeBackoff = loop.Backoff{Initial: time.Second, Cap: time.Minute}

const (
	probePatience  = 4 // failed looks after which a route that was never ready is told to be degraded
	readyLookEvery = time.Minute
)

// routeOf returns the route that a command is about.
func routeOf(c *pb.Command) (id string, side pb.ParticipantRole) {
	switch op := c.GetOperation().(type) {
	case *pb.Command_CreateRoute:
		return op.CreateRoute.GetRoute().GetRouteId(), op.CreateRoute.GetSide()
	case *pb.Command_UpdateRoute:
		return op.UpdateRoute.GetRoute().GetRouteId(), op.UpdateRoute.GetSide()
	case *pb.Command_RemoveRoute:
		return op.RemoveRoute.GetRouteId(), op.RemoveRoute.GetSide()
	}
	return "", pb.ParticipantRole_PARTICIPANT_ROLE_UNSPECIFIED
}

// routeRefusal asks the route's kind about a new or changed route.
func (d *Daemon) routeRefusal(c *pb.Command) *pb.ErrorDetail {
	r := cmp.Or(c.GetCreateRoute().GetRoute(), c.GetUpdateRoute().GetRoute())
	if kind := d.o.Routes[r.GetKind()]; kind != nil {
		_, side := routeOf(c)
		return kind.Check(r, side)
	}
	return nil // the capability is missing: Decide says so
}

// maxOpenUpdates is how many updates of a side may wait for their acknowledgement. Beyond that a route that comes and goes
// while control is away tells nothing more; the first look after that tells how it is then.
const maxOpenUpdates = 48

// addRouteUpdate appends an update to the route's outbox and writes the row.
func addRouteUpdate(tx *store.Tx, row *RouteRow, state pb.RouteState, probe *pb.ProbeResult, detail *pb.ErrorDetail) error {
	row.State = state
	row.LastSequence++
	if err := putRoute(tx, *row); err != nil {
		return err
	}
	return insertRouteUpdate(tx, &pb.RouteUpdate{UpdateId: uuid.NewString(), RouteId: row.ID.String(),
		CreationCommandId: row.CreationCommandID.String(), Sequence: row.LastSequence, CommandId: row.CommandID.String(), Side: row.Side,
		State: state, Probe: probe, Error: detail, ObservedAt: timestamppb.New(tx.Now())})
}

// resumeRoutes takes up the routes of earlier processes.
func (d *Daemon) resumeRoutes(ctx context.Context) error {
	rows, err := store.Get(ctx, d.o.Store, selectRoutes)
	for _, r := range rows {
		if r.State != pb.RouteState_ROUTE_STATE_REMOVED {
			d.probe(r.key())
		}
	}
	return err
}

// probe has the side of the route looked at now, and from then on until it is removed or has failed for good.
func (d *Daemon) probe(key routeKey) {
	interrupt(d, d.probers, key)
	keep(d, d.probers, key, func(ctx context.Context, failures int) (done bool, pause time.Duration, err error) {
		done, err = d.lookAtRoute(ctx, key, failures)
		switch lost := d.passageNow(key).lost; {
		case err != nil:
			return false, probeBackoff.Jittered(failures, d.o.Random()), err
		case lost > 0: // the better way is often back soon
			return done, probeBackoff.Jittered(lost-1, d.o.Random()), nil
		}
		return done, readyLookEvery, nil
	})
}

// lookAtRoute probes or removes the side of the route. done: there is nothing left to look at. An error: look again soon.
func (d *Daemon) lookAtRoute(ctx context.Context, key routeKey, failures int) (done bool, err error) {
	var row RouteRow
	var last *pb.ProbeResult
	err = d.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if row, _, err = selectRoute(tx, key.id, key.side); err == nil {
			last, err = lastProbe(tx, row)
		}
		return err
	})
	if err != nil {
		return false, err
	}
	kind := d.o.Routes[row.Route.GetKind()]
	p := RouteProbe{Route: row.Route, Side: row.Side, Nonce: row.ProbeNonce, Last: last}
	switch {
	case row.State == pb.RouteState_ROUTE_STATE_REMOVED, row.State == pb.RouteState_ROUTE_STATE_FAILED, row.Route == nil:
		d.found(key, d.looking(key), nil) // a transfer may wait for this look, and holds its root's place meanwhile
		return true, nil
	case kind == nil:
		return true, d.routeState(ctx, row, pb.RouteState_ROUTE_STATE_FAILED, nil,
			valid.Detail(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "this daemon does not have routes of this kind any more"))
	case row.State == pb.RouteState_ROUTE_STATE_REMOVING:
		if err := kind.Remove(ctx, p, row.RemoveProvisioned); err != nil {
			return false, err
		}
		return true, d.routeState(ctx, row, pb.RouteState_ROUTE_STATE_REMOVED, nil, nil)
	}
	look := d.looking(key)
	result, err := kind.Probe(ctx, p)
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	d.found(key, look, result)
	if result != nil && row.Route.GetOptions().GetSchedule() != "" {
		result.UtcOffset = archive.Offset(d.o.Clock.Now())
	}
	if err == nil {
		if row.State == pb.RouteState_ROUTE_STATE_READY && sameFindings(last, result) {
			return false, nil
		}
		return false, d.routeState(ctx, row, pb.RouteState_ROUTE_STATE_READY, result, nil)
	}
	if row.State == pb.RouteState_ROUTE_STATE_READY && d.diskIsAway() {
		return false, err // that is reported by itself, and no fault of the route
	}
	detail := backend.Detail(err)
	if !archive.Retryable(detail.GetCode()) {
		return true, d.routeState(ctx, row, pb.RouteState_ROUTE_STATE_FAILED, result, detail)
	}
	isFull := detail.GetCode() == pb.ErrorCode_ERROR_CODE_NO_SPACE // a restore from this disk may wait for the key
	if !isFull && d.patient(row, result, failures) || row.State == pb.RouteState_ROUTE_STATE_DEGRADED {
		return false, err
	}
	return false, errors.Join(err, d.routeState(ctx, row, pb.RouteState_ROUTE_STATE_DEGRADED, result, detail))
}

// patient reports whether a look that failed is not worth telling yet.
func (d *Daemon) patient(row RouteRow, result *pb.ProbeResult, failures int) bool {
	ready := row.State == pb.RouteState_ROUTE_STATE_READY
	if len(result.GetWays()) == 0 {
		return !ready && failures < probePatience
	}
	// Ways fail while the source or control restarts, which is no fault of the route. A person who waits for a verdict gets it
	// sooner, for each look has waited for the ways already.
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.session == nil || failures < 1 || ready && failures < probePatience
}

// lastProbe is the result in the side's latest update, which is nil after a command.
func lastProbe(tx store.Reader, row RouteRow) (*pb.ProbeResult, error) {
	list, err := selectRouteUpdates(tx, row.ID, row.Side, row.LastSequence)
	if len(list) == 0 {
		return nil, err
	}
	return list[0].GetProbe(), err
}

// sameFindings reports whether control would learn nothing that it acts on from the second result.
func sameFindings(a, b *pb.ProbeResult) bool {
	return a.GetPublicKey() == b.GetPublicKey() && slices.Equal(a.GetAddresses(), b.GetAddresses()) && a.GetUtcOffset() == b.GetUtcOffset() &&
		slices.EqualFunc(a.GetWays(), b.GetWays(), func(x, y *pb.WayResult) bool { return x.GetWorks() == y.GetWorks() })
}

// routeState tells a new state of the route, unless a command has changed it meanwhile.
func (d *Daemon) routeState(ctx context.Context, was RouteRow, state pb.RouteState, probe *pb.ProbeResult, detail *pb.ErrorDetail) error {
	told := false
	err := d.update(ctx, "daemon.route_state", func(tx *store.Tx) error {
		row, ok, err := selectRoute(tx, was.ID, was.Side)
		if told = ok && row.CommandID == was.CommandID && row.State == was.State; err != nil || !told {
			return err
		}
		passing := state == pb.RouteState_ROUTE_STATE_READY || state == pb.RouteState_ROUTE_STATE_DEGRADED
		if told = !passing || row.LastSequence-row.AckedSequence < maxOpenUpdates; !told {
			return nil
		}
		return addRouteUpdate(tx, &row, state, probe, detail)
	})
	if err != nil || !told {
		return err
	}
	d.tell(Notice{What: WhatRoute, Command: was.ID, Code: detail.GetCode()})
	d.outboxChanged()
	return nil
}
