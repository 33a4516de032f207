package daemon

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

const routeColumns = `route_id, side, route, creation_command_id, command_id, probe_nonce, last_sequence, acked_sequence, state,
	remove_provisioned`

func scanRoute(row *store.Row) (r RouteRow, err error) {
	err = row.Scan(&r.ID, &r.Side, archive.Column(&r.Route), &r.CreationCommandID, &r.CommandID, &r.ProbeNonce, &r.LastSequence, &r.AckedSequence,
		&r.State, &r.RemoveProvisioned)
	return r, err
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
	return store.All(tx, func(row *store.Row) (u *pb.RouteUpdate, err error) {
		err = row.Scan(archive.Column(&u))
		return u, err
	}, "SELECT update_blob FROM route_outbox WHERE route_id = ? AND side = ? AND sequence >= ? ORDER BY sequence",
		id, int64(side), int64(from))
}

// putRoute inserts or replaces one side of a route.
func putRoute(tx *store.Tx, r RouteRow) error {
	return tx.Do("INSERT INTO routes("+routeColumns+`) VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT(route_id, side) DO UPDATE SET route = excluded.route, command_id = excluded.command_id,
		probe_nonce = excluded.probe_nonce, last_sequence = excluded.last_sequence, acked_sequence = excluded.acked_sequence,
		state = excluded.state, remove_provisioned = excluded.remove_provisioned`,
		r.ID, int64(r.Side), archive.Column(&r.Route), r.CreationCommandID, r.CommandID, r.ProbeNonce, int64(r.LastSequence), int64(r.AckedSequence),
		int64(r.State), r.RemoveProvisioned)
}

// trimRouteUpdates deletes the updates of the side through the sequence.
func trimRouteUpdates(tx *store.Tx, id uuid.UUID, side pb.ParticipantRole, through uint64) error {
	return tx.Do("DELETE FROM route_outbox WHERE route_id = ? AND side = ? AND sequence <= ?", id, int64(side), int64(through))
}

// insertRouteUpdate stores a new update.
func insertRouteUpdate(tx *store.Tx, u *pb.RouteUpdate) error {
	return tx.Do("INSERT INTO route_outbox(route_id, side, sequence, update_blob) VALUES(?, ?, ?, ?)",
		uuid.MustParse(u.GetRouteId()), u.GetSide(), u.GetSequence(), archive.Column(&u))
}
