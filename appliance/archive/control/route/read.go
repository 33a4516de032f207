package route

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// View is a route as operators see it.
type View struct {
	Route
	Verdict    Verdict
	SourceSide *Side // nil until its daemon was asked
	TargetSide *Side
}

func view(tx store.Reader, row Route) (View, error) {
	f, err := facts(tx, &row)
	return View{Route: row, Verdict: Judge(f), SourceSide: f.Source.Side, TargetSide: f.Target.Side}, err
}

// List reads the routes in the order of their creation, removed ones only when asked.
func (r *Routes) List(ctx context.Context, removed bool) (out []View, err error) {
	err = r.store.View(ctx, func(tx store.Reader) error {
		rows, err := selectRoutes(tx, removed)
		for _, row := range rows {
			v, err := view(tx, row)
			if err != nil {
				return err
			}
			out = append(out, v)
		}
		return err
	})
	return out, err
}

// Show reads one route, by its ID or its name, with the newest updates of both sides; NotFound without it.
func (r *Routes) Show(ctx context.Context, name string) (v View, updates []Update, err error) {
	err = r.store.View(ctx, func(tx store.Reader) error {
		row, ok, err := routeByName(tx, name)
		if id, parseErr := uuid.Parse(name); err == nil && !ok && parseErr == nil {
			row, ok, err = ByID(tx, id)
		}
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.NotFound, "there is no route %q", name)
		}
		if v, err = view(tx, row); err != nil {
			return err
		}
		updates = nil
		for _, role := range []pb.ParticipantRole{source, target} {
			list, err := routeUpdates(tx, row.No, role, 20)
			if err != nil {
				return err
			}
			updates = append(updates, list...)
		}
		return nil
	})
	return v, updates, err
}

// Ready judges a route within the caller's transaction; why tells, when it is not, what to look at. NotFound without it.
func (r *Routes) Ready(tx store.Reader, routeNo int64) (ready bool, why string, err error) {
	row, ok, err := routeByNo(tx, routeNo)
	if err != nil {
		return false, "", err
	}
	if !ok {
		return false, "", fault.New(fault.NotFound, "the route does not exist")
	}
	v, err := view(tx, row)
	return v.Verdict.Ready, strings.Join(v.Verdict.Why, "; "), err
}

// Broken reports whether the route can never be ready again and has yet to be removed.
func (r *Routes) Broken(tx store.Reader, routeNo int64) (bool, error) {
	row, _, err := routeByNo(tx, routeNo)
	return row.Broken && row.RemovedAt.IsZero(), err
}

// Reconciled reports whether both daemons have their side of the route and none is in quarantine: normal delivery of the
// jobs that use it waits for that (archive 4.5).
func (r *Routes) Reconciled(tx store.Reader, routeNo int64) (bool, error) {
	sides, err := selectSides(tx, routeNo)
	return err == nil && !slices.ContainsFunc(sides, func(s Side) bool { return s.Quarantined || s.missing() }), err
}
