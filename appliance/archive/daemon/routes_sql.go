package daemon

import (
	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const routeColumns = `route_id, side, route, creation_command_id, command_id, probe_nonce, last_sequence, acked_sequence, state,
	remove_provisioned`

func scanRoute(row *store.Row) (RouteRow, error) {
	var r RouteRow
	var side, state int32
	var route []byte
	if err := row.Scan(&r.ID, &side, &route, &r.CreationCommandID, &r.CommandID, &r.ProbeNonce, &r.LastSequence, &r.AckedSequence,
		&state, &r.RemoveProvisioned); err != nil {
		return r, err
	}
	r.Side, r.State, r.Route = pb.ParticipantRole(side), pb.RouteState(state), &pb.Route{}
	return r, decode(route, r.Route)
}

// selectRoute returns one side of a route.
func selectRoute(tx store.Reader, id uuid.UUID, side pb.ParticipantRole) (RouteRow, bool, error) {
	row, err := scanRoute(tx.QueryRow("SELECT "+routeColumns+" FROM routes WHERE route_id = ? AND side = ?", id, int64(side)))
	ok, err := store.Found(err)
	return row, ok, err
}

// selectRoutes returns all routes, removed ones included, oldest first.
func selectRoutes(tx store.Reader) ([]RouteRow, error) {
	return store.All(tx, scanRoute, "SELECT "+routeColumns+" FROM routes ORDER BY route_no")
}

// selectRouteUpdates returns the updates of the route from the sequence on, ascending.
func selectRouteUpdates(tx store.Reader, id uuid.UUID, side pb.ParticipantRole, from uint64) ([]*pb.RouteUpdate, error) {
	return store.All(tx, func(row *store.Row) (*pb.RouteUpdate, error) {
		var b []byte
		if err := row.Scan(&b); err != nil {
			return nil, err
		}
		u := &pb.RouteUpdate{}
		return u, decode(b, u)
	}, "SELECT update_blob FROM route_outbox WHERE route_id = ? AND side = ? AND sequence >= ? ORDER BY sequence",
		id, int64(side), int64(from))
}

// putRoute inserts or replaces one side of a route.
func putRoute(tx *store.Tx, r RouteRow) error {
	route, err := encode(r.Route)
	if err != nil {
		return err
	}
	return exec(tx, "INSERT INTO routes("+routeColumns+`) VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT(route_id, side) DO UPDATE SET route = excluded.route, command_id = excluded.command_id,
		probe_nonce = excluded.probe_nonce, last_sequence = excluded.last_sequence, acked_sequence = excluded.acked_sequence,
		state = excluded.state, remove_provisioned = excluded.remove_provisioned`,
		r.ID, int64(r.Side), route, r.CreationCommandID, r.CommandID, r.ProbeNonce, int64(r.LastSequence), int64(r.AckedSequence),
		int64(r.State), r.RemoveProvisioned)
}

// trimRouteUpdates deletes the updates of the side through the sequence.
func trimRouteUpdates(tx *store.Tx, id uuid.UUID, side pb.ParticipantRole, through uint64) error {
	return exec(tx, "DELETE FROM route_outbox WHERE route_id = ? AND side = ? AND sequence <= ?", id, int64(side), int64(through))
}

// insertRouteUpdate stores a new update.
func insertRouteUpdate(tx *store.Tx, u *pb.RouteUpdate) error {
	id, err := uuid.Parse(u.GetRouteId())
	if err != nil {
		return fault.Wrap(fault.Internal, err, "a route update without its UUID")
	}
	b, err := encode(u)
	if err != nil {
		return err
	}
	return exec(tx, "INSERT INTO route_outbox(route_id, side, sequence, update_blob) VALUES(?, ?, ?, ?)",
		id, int64(u.GetSide()), int64(u.GetSequence()), b)
}
