package route

import (
	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// createAgain has a side created anew at a daemon whose new database does not know it. The creation gets a command, and with
// it a history, of its own; the history of the one before stays as it was stored. The source is asked at once, the target
// when its turn has come: a probe goes over both.
func (r *Routes) createAgain(tx *store.Tx, row *Route, s *Side) error {
	if err := r.reset(tx, s); err != nil {
		return err
	}
	s.Accepted, s.State = false, pb.RouteState_ROUTE_STATE_PROVISIONING
	s.compared()
	if err := putSide(tx, s); err != nil {
		return err
	}
	if s.Role == source {
		if err := r.probeSource(tx, row); err != nil {
			return err
		}
	}
	if err := r.clearAlertIfWell(tx, s.Daemon.No); err != nil {
		return err
	}
	return r.settle(tx, row.No)
}

// replaceDropped replaces a route that a daemon has removed for another server, which did not know it. No daemon takes such a route
// again, so the new one has another ID. A route that a user has created stays failed, for that user to decide.
func (r *Routes) replaceDropped(tx *store.Tx, row *Route, f Facts) error {
	isRemoved := func(s *Side) bool { return s != nil && s.State == pb.RouteState_ROUTE_STATE_REMOVED }
	isDropped := row.RemovedAt.IsZero() && (isRemoved(f.Source.Side) || isRemoved(f.Target.Side))
	if !isDropped || !archive.IsAutoRouteName(row.Name) {
		return nil
	}
	if jobs, err := routeJobs(tx, row.No, 1); err != nil || len(jobs) > 0 { // jobs name the route for good
		return err
	}
	if err := r.remove(tx, row, false); err != nil {
		return err
	}
	id, m := uuid.New(), proto.CloneOf(row.Message)
	m.RouteId = id.String()
	return r.begin(tx, &Route{ID: id, Name: row.Name, Message: m, Source: row.Source, Target: row.Target})
}

// reset forgets what the side's daemon was asked last.
func (r *Routes) reset(tx *store.Tx, s *Side) error {
	s.Nonce, s.Error, s.Probe = "", nil, nil
	if s.LatestNo == 0 {
		return nil
	}
	return r.o.Commands.Close(tx, s.LatestNo)
}

// probeSource asks the source for a new probe.
func (r *Routes) probeSource(tx *store.Tx, row *Route) error {
	nonce, err := newNonce(row.Message)
	if err != nil {
		return err
	}
	return r.ask(tx, row, source, nonce)
}

// formerly sees to a database that control asked for nothing lately: one that comes back after another of the same daemon
// was there, as when two daemons have one ID. It holds the side by a creation of its own, and if that was one of control's,
// the side goes back to it, as far as its history was stored; what the other database was asked is closed. It reports
// whether the side is to be probed anew.
func (r *Routes) formerly(tx *store.Tx, row *Route, s *Side, snap *pb.RouteSnapshot) (back bool, err error) {
	if !s.renewed() || row.Broken {
		return false, nil
	}
	creation, err := uuid.Parse(snap.GetCreationCommandId())
	if err != nil || creation == s.Creation && s.Accepted {
		return false, nil // compared as any other
	}
	if creation != s.Creation {
		if ok, err := isCreation(tx, row.ID, s, creation); !ok {
			return false, err
		}
	}
	if err := r.reset(tx, s); err != nil {
		return false, err
	}
	s.Creation, s.Latest, s.Accepted = creation, creation, true
	s.LastSequence, s.State = 0, pb.RouteState_ROUTE_STATE_PROVISIONING
	kept, err := history(tx, s)
	for _, u := range kept {
		s.apply(u.Message)
	}
	s.AskedAfter = s.LastSequence // all of it was acknowledged
	return true, err
}
