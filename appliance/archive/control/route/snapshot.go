package route

import (
	"fmt"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// OnRoutes compares the complete routes of a daemon with what is stored (archive 6.4). It is called in the
// transaction that completes the inventory request.
func (r *Routes) OnRoutes(tx *store.Tx, link archive.Link, requestNo int64, list []*pb.RouteSnapshot) error {
	shown := map[int64]bool{} // by the number of the route
	for _, snap := range list {
		s, ok, err := toldSide(tx, link.Daemon.No, snap.GetRouteId(), snap.GetSide())
		switch {
		case err != nil:
		case ok:
			shown[s.RouteNo] = true
			err = r.compare(tx, &s, requestNo, snap)
		case snap.GetState() != pb.RouteState_ROUTE_STATE_REMOVED && uuid.Validate(snap.GetRouteId()) == nil:
			// The daemon drops a side that control does not know. What was provisioned for it stays.
			_, err = r.askRemoval(tx, link.Daemon, &pb.RemoveRoute{RouteId: snap.GetRouteId(), Side: snap.GetSide(),
				ExpectedSequence: snap.GetLastSequence()})
		}
		if err != nil {
			return err
		}
	}
	return eachRouteOf(tx, link.Daemon.No, func(row *Route) error {
		s, ok, err := sideAt(tx, row.No, link.Daemon.No)
		if !ok || shown[row.No] || requestNo < s.AskedNo {
			return err
		}
		return r.missing(tx, row, &s)
	})
}

// eachRouteOf calls fn for the routes of the daemon that are not removed at both of their sides.
func eachRouteOf(tx *store.Tx, daemonNo int64, fn func(*Route) error) error {
	rows, err := routesOf(tx, daemonNo)
	for _, row := range rows {
		if err := fn(&row); err != nil {
			return err
		}
	}
	return err
}

// compare adopts the daemon's history when the stored one is its beginning; else the route is broken.
func (r *Routes) compare(tx *store.Tx, s *Side, requestNo int64, snap *pb.RouteSnapshot) error {
	if s.renewed() && requestNo < s.AskedNo { // it may tell of the database before: the one that is asked for decides
		return nil
	}
	row, _, err := routeByNo(tx, s.RouteNo)
	if err != nil {
		return err
	}
	back, err := r.formerly(tx, &row, s, snap)
	if err != nil {
		return err
	}
	why, err := differs(tx, s, snap)
	if err != nil {
		return err
	}
	if why != "" {
		return r.breakRoute(tx, &row, s, why)
	}
	if snap.GetLastSequence() < s.LastSequence {
		switch {
		case !s.Quarantined || requestNo < s.AskedNo:
			return nil // updates that came after the snapshot was taken
		case snap.GetLastSequence() < s.AskedAfter:
			return r.breakRoute(tx, &row, s, fmt.Sprintf("the daemon has %d updates, but it had sent %d", snap.GetLastSequence(), s.AskedAfter))
		}
	}
	for _, u := range snap.GetUpdates() {
		if u.GetSequence() <= s.LastSequence {
			continue
		}
		id, err := uuid.Parse(u.GetUpdateId())
		if err != nil {
			return err
		}
		if err := insertUpdate(tx, s, id, u); err != nil {
			return err
		}
		s.apply(u)
	}
	if s.Quarantined && requestNo >= s.AskedNo && s.AskedNo != 0 {
		s.compared()
	}
	if back { // what was probed meanwhile was of another database
		s.FreshAfter = s.LastSequence
	}
	if err := putSide(tx, s); err != nil {
		return err
	}
	if back && s.Role == source && row.RemovedAt.IsZero() && !row.Broken {
		if err := r.probeSource(tx, &row); err != nil {
			return err
		}
	}
	if err := r.clearAlertIfWell(tx, s.Daemon.No); err != nil {
		return err
	}
	if err := r.removeSide(tx, &row, s, false); err != nil {
		return err
	}
	return r.settle(tx, row.No)
}

// differs tells why the stored history is not the beginning of the daemon's; empty when it is, as far as both go.
func differs(tx store.Reader, s *Side, snap *pb.RouteSnapshot) (string, error) {
	if snap.GetCreationCommandId() != s.Creation.String() {
		return "the daemon has the route from another creation", nil
	}
	// A long history is told from its newest updates: the sequence of the first says how many were cut.
	n, last := uint64(len(snap.GetUpdates())), snap.GetLastSequence()
	first := last - n + 1
	switch {
	case n > last || n == 0 && last > 0:
		return fmt.Sprintf("the daemon's history has %d updates and ends with number %d", n, last), nil
	case first > s.LastSequence+1:
		return fmt.Sprintf("the daemon's history begins with update %d, and the server has only %d", first, s.LastSequence), nil
	}
	for n, u := range snap.GetUpdates() {
		if u.GetSequence() != first+uint64(n) || u.GetCreationCommandId() != snap.GetCreationCommandId() || u.GetRouteId() != snap.GetRouteId() ||
			u.GetSide() != snap.GetSide() {
			return fmt.Sprintf("the daemon's history is inconsistent at update %d", first+uint64(n)), nil
		}
		stored, err := updateAt(tx, s, u.GetSequence())
		if err != nil {
			return "", err
		}
		if stored != nil && !proto.Equal(stored, u) {
			return fmt.Sprintf("update %d differs from the one that the daemon sent before", u.GetSequence()), nil
		}
	}
	return "", nil
}

// breakRoute fails a route for good.
func (r *Routes) breakRoute(tx *store.Tx, row *Route, s *Side, why string) error {
	if row.Broken {
		return nil
	}
	name := row.Source.Name
	if s.Role == target {
		name = row.Target.Name
	}
	row.Broken = true
	row.Error = &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_ROUTE_GAP, Message: fmt.Sprintf("daemon %s: %s", name, why)}
	row.UpdatedAt = tx.Now()
	if err := updateRoute(tx, row); err != nil {
		return err
	}
	if row.RemovedAt.IsZero() {
		if err := r.alert(tx, s.Daemon.No, row.Name, why); err != nil {
			return err
		}
	}
	if err := r.removeSide(tx, row, s, false); err != nil {
		return err
	}
	return r.settle(tx, row.No)
}

// missing sees to a side that its daemon has not listed.
func (r *Routes) missing(tx *store.Tx, row *Route, s *Side) error {
	wasThere := s.Accepted || s.LastSequence > 0
	switch {
	case wasThere && !row.RemovedAt.IsZero() && s.State != pb.RouteState_ROUTE_STATE_REMOVED:
		s.State = pb.RouteState_ROUTE_STATE_REMOVED
		return r.save(tx, s)
	case !s.Quarantined:
		return nil
	case wasThere && s.renewed() && !row.Broken:
		return r.createAgain(tx, row, s)
	case wasThere:
		return r.breakRoute(tx, row, s, "it no longer knows the route")
	}
	s.compared()
	if err := r.save(tx, s); err != nil {
		return err
	}
	return r.clearAlertIfWell(tx, s.Daemon.No)
}

// compared ends the side's quarantine.
func (s *Side) compared() { s.Quarantined, s.Quarantine, s.AskedNo, s.AskedAfter = false, "", 0, 0 }

// Came is with which database a daemon registered.
type Came int

// What a registration tells.
const (
	// Same is the database from before.
	Same Came = iota
	// OldCopy: the daemon's database, or control's, is an older copy (archive 4.6).
	OldCopy
	// NewDatabase: the daemon's state epoch is another than before.
	NewDatabase
)

// OnRegister is told of a registration in its transaction. Routes of a daemon that came with another database, or an older
// copy, are read anew. A side that a new database does not know is created there again, under the same route ID: jobs name
// the route in definitions that never change (archive 9 row 13).
func (r *Routes) OnRegister(tx *store.Tx, link archive.Link, came Came) error {
	asked := int64(0)
	return eachRouteOf(tx, link.Daemon.No, func(row *Route) error {
		s, ok, err := sideAt(tx, row.No, link.Daemon.No)
		if ok && (came != Same || s.Quarantined) {
			asked, err = r.askAgain(tx, &s, asked, came)
		}
		if err != nil {
			return err
		}
		if err := r.searchAgain(tx, row, link); err != nil {
			return err
		}
		return r.settle(tx, row.No)
	})
}

// askAgain makes sure that a side in quarantine is asked for; one request serves all sides of a daemon.
func (r *Routes) askAgain(tx *store.Tx, s *Side, asked int64, came Came) (int64, error) {
	asking, err := requestOpen(tx, s.AskedNo)
	if err != nil || asking && came == Same {
		return asked, err
	}
	if asked == 0 {
		if asked, err = r.o.Ask(tx, s.Daemon); err != nil {
			asked = 0 // too many requests: the next registration or update asks again
		}
	}
	switch {
	case came == NewDatabase:
		s.Quarantine = newDatabase
	case came == OldCopy && !s.renewed():
		s.Quarantine = "the daemon or the server restarted with an older copy of its database"
	}
	s.Quarantined, s.AskedNo, s.AskedAfter = true, asked, s.LastSequence
	return asked, putSide(tx, s)
}

// OnOffline is told, in its transaction, that a daemon was marked offline.
func (r *Routes) OnOffline(tx *store.Tx, daemonNo int64) error {
	return eachRouteOf(tx, daemonNo, func(row *Route) error { return r.settle(tx, row.No) })
}

// OnForget deletes the removed routes of a daemon that is forgotten, as far as no job names them.
func (r *Routes) OnForget(tx *store.Tx, daemonNo int64) error { return forgetRoutes(tx, daemonNo) }
