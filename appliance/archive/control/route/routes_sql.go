package route

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

const routeSelect = `SELECT r.route_no, r.id, r.name, r.route, r.state, r.broken, r.error, r.created_at, r.updated_at, r.removed_at,
		s.daemon_no, s.id, s.name, s.online, t.daemon_no, t.id, t.name, t.online
	FROM archive_routes r JOIN daemons s ON s.daemon_no = r.source_daemon_no JOIN daemons t ON t.daemon_no = r.target_daemon_no
	WHERE `

func scanRoute(row *store.Row) (v Route, err error) {
	s, t := &v.Source, &v.Target
	err = row.Scan(&v.No, &v.ID, &v.Name, archive.Column(&v.Message), &v.State, &v.Broken, archive.Column(&v.Error), &v.CreatedAt,
		&v.UpdatedAt, &v.RemovedAt, &s.Ref.No, &s.Ref.ID, &s.Name, &s.Online, &t.Ref.No, &t.Ref.ID, &t.Name, &t.Online)
	return v, err
}

func queryRoute(tx store.Reader, where string, args ...any) (Route, bool, error) {
	v, err := scanRoute(tx.QueryRow(routeSelect+where, args...))
	ok, err := store.Found(err)
	return v, ok, err
}

func routeByNo(tx store.Reader, no int64) (Route, bool, error) {
	return queryRoute(tx, `r.route_no = ?`, no)
}

// ByID finds a route by its ID.
func ByID(tx store.Reader, id uuid.UUID) (Route, bool, error) {
	return queryRoute(tx, `r.id = ?`, id)
}

func routeByName(tx store.Reader, name string) (Route, bool, error) {
	return queryRoute(tx, `r.name = ? AND r.removed_at IS NULL`, name)
}

// selectRoutes returns the routes, removed ones only when asked.
func selectRoutes(tx store.Reader, removed bool) ([]Route, error) {
	return store.All(tx, scanRoute, routeSelect+`? OR r.removed_at IS NULL ORDER BY r.route_no`, removed)
}

// routesOf returns the routes of the daemon that are not removed at both of its sides.
func routesOf(tx store.Reader, daemonNo int64) ([]Route, error) {
	return store.All(tx, scanRoute, routeSelect+`(r.source_daemon_no = ?1 OR r.target_daemon_no = ?1) AND r.state <> ?2 ORDER BY r.route_no`, daemonNo,
		int32(pb.RouteState_ROUTE_STATE_REMOVED))
}

func insertRoute(tx *store.Tx, v *Route) error {
	res, err := tx.Exec(`INSERT INTO archive_routes (id, name, kind, source_daemon_no, target_daemon_no, route, state, created_at,
			updated_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`, v.ID, v.Name, int32(v.Message.GetKind()), v.Source.Ref.No, v.Target.Ref.No,
		archive.Column(&v.Message), int32(v.State), v.CreatedAt, v.UpdatedAt)
	v.No = res.LastInsertID()
	return err
}

func updateRoute(tx *store.Tx, v *Route) error {
	return tx.Do(`UPDATE archive_routes SET route = ?, state = ?, broken = ?, error = ?, updated_at = ?, removed_at = ? WHERE route_no = ?`,
		archive.Column(&v.Message), int32(v.State), v.Broken, archive.Column(&v.Error), v.UpdatedAt, v.RemovedAt, v.No)
}

const sideSelect = `SELECT s.route_no, s.side, s.daemon_no, d.id, s.creation_command_id, s.latest_command_id,
		coalesce(c.command_no, 0), s.accepted, s.nonce, s.last_sequence, s.fresh_after, s.state, s.probe, s.error, s.quarantined,
		s.quarantine, s.asked_no, s.asked_after, s.remove_command_id, s.updated_at
	FROM archive_route_sides s JOIN daemons d ON d.daemon_no = s.daemon_no
		LEFT JOIN daemon_commands c ON c.id = s.latest_command_id
	WHERE `

func scanSide(row *store.Row) (s Side, err error) {
	err = row.Scan(&s.RouteNo, &s.Role, &s.Daemon.No, &s.Daemon.ID, &s.Creation, &s.Latest, &s.LatestNo, &s.Accepted, &s.Nonce,
		&s.LastSequence, &s.FreshAfter, &s.State, archive.Column(&s.Probe), archive.Column(&s.Error), &s.Quarantined, &s.Quarantine,
		&s.AskedNo, &s.AskedAfter, &s.Remove, &s.UpdatedAt)
	return s, err
}

func querySide(tx store.Reader, where string, args ...any) (Side, bool, error) {
	s, err := scanSide(tx.QueryRow(sideSelect+where, args...))
	ok, err := store.Found(err)
	return s, ok, err
}

// selectSides reads the sides that a route has. Every step of a job asks for both.
func selectSides(tx store.Reader, routeNo int64) ([]Side, error) {
	return store.All(tx, scanSide, sideSelect+`s.route_no = `+command.NumberParam+` ORDER BY s.side`, routeNo)
}

// sideAt finds the daemon's side of a route: it cannot have both.
func sideAt(tx store.Reader, routeNo, daemonNo int64) (Side, bool, error) {
	return querySide(tx, `s.route_no = ? AND s.daemon_no = ?`, routeNo, daemonNo)
}

// toldSide finds the side that a daemon names in a message.
func toldSide(tx store.Reader, daemonNo int64, routeID string, role pb.ParticipantRole) (Side, bool, error) {
	id, err := uuid.Parse(routeID)
	if err != nil {
		return Side{}, false, nil
	}
	return querySide(tx, `s.route_no = (SELECT route_no FROM archive_routes WHERE id = ?) AND s.side = ? AND s.daemon_no = ?`, id,
		int32(role), daemonNo)
}

// anyUnwell reports whether a route of the daemon that is not removed is broken, or in quarantine at this daemon.
func anyUnwell(tx store.Reader, daemonNo int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_routes r WHERE ?1 IN (r.source_daemon_no, r.target_daemon_no)
		AND r.removed_at IS NULL AND (r.broken OR EXISTS (SELECT 1 FROM archive_route_sides s
			WHERE s.route_no = r.route_no AND s.daemon_no = ?1 AND s.quarantined)))`, daemonNo)
}

// sideOfCommand finds the side by the ID of its latest or removing command.
func sideOfCommand(tx store.Reader, id uuid.UUID) (Side, bool, error) {
	return querySide(tx, `s.latest_command_id = ?1 OR s.remove_command_id = ?1`, id)
}

func putSide(tx *store.Tx, s *Side) error {
	return tx.Do(`INSERT INTO archive_route_sides (route_no, side, daemon_no, creation_command_id, latest_command_id, accepted,
			nonce, last_sequence, fresh_after, state, probe, error, quarantined, quarantine, asked_no, asked_after, remove_command_id,
			updated_at)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT (route_no, side) DO UPDATE SET creation_command_id = excluded.creation_command_id,
			latest_command_id = excluded.latest_command_id, accepted = excluded.accepted, nonce = excluded.nonce,
			last_sequence = excluded.last_sequence, fresh_after = excluded.fresh_after, state = excluded.state,
			probe = excluded.probe, error = excluded.error, quarantined = excluded.quarantined, quarantine = excluded.quarantine,
			asked_no = excluded.asked_no, asked_after = excluded.asked_after, remove_command_id = excluded.remove_command_id,
			updated_at = excluded.updated_at`,
		s.RouteNo, int32(s.Role), s.Daemon.No, s.Creation, s.Latest, s.Accepted, s.Nonce, int64(s.LastSequence), int64(s.FreshAfter),
		int32(s.State), archive.Column(&s.Probe), archive.Column(&s.Error), s.Quarantined, s.Quarantine, s.AskedNo, int64(s.AskedAfter),
		store.IDOrNull(s.Remove), tx.Now())
}

const updateSelect = `SELECT side, sequence, message, received_at FROM archive_route_updates WHERE route_no = ? AND side = ? `

func scanUpdate(row *store.Row) (u Update, err error) {
	err = row.Scan(&u.Side, &u.Sequence, archive.Column(&u.Message), &u.At)
	return u, err
}

// storedUpdate returns the update of the side's creation that meets the condition; nil for none.
func storedUpdate(tx store.Reader, s *Side, condition string, arg any) (*pb.RouteUpdate, error) {
	u, err := scanUpdate(tx.QueryRow(updateSelect+`AND creation_command_id = ? AND `+condition, s.RouteNo, int32(s.Role), s.Creation, arg))
	_, err = store.Found(err)
	return u.Message, err
}

func updateAt(tx store.Reader, s *Side, sequence uint64) (*pb.RouteUpdate, error) {
	return storedUpdate(tx, s, `sequence = ?`, int64(sequence))
}

func updateByID(tx store.Reader, s *Side, id uuid.UUID) (*pb.RouteUpdate, error) {
	return storedUpdate(tx, s, `update_id = ? LIMIT 1`, id)
}

// history returns what is kept of the side's creation, oldest first.
func history(tx store.Reader, s *Side) ([]Update, error) {
	return store.All(tx, scanUpdate, updateSelect+`AND creation_command_id = ? ORDER BY sequence`, s.RouteNo, int32(s.Role), s.Creation)
}

// routeUpdates returns up to limit updates of the side, newest first.
func routeUpdates(tx store.Reader, routeNo int64, role pb.ParticipantRole, limit int) ([]Update, error) {
	return store.All(tx, scanUpdate, updateSelect+`ORDER BY received_at DESC, sequence DESC LIMIT ?`, routeNo, int32(role), limit)
}

// insertUpdate stores the next update of the side, of which only the newest are kept.
func insertUpdate(tx *store.Tx, s *Side, id uuid.UUID, u *pb.RouteUpdate) error {
	sequence := int64(u.GetSequence())
	if err := tx.Do(`INSERT INTO archive_route_updates (route_no, side, creation_command_id, sequence, update_id, message, received_at)
		VALUES (?, ?, ?, ?, ?, ?, ?)`, s.RouteNo, int32(s.Role), s.Creation, sequence, id, archive.Column(&u), tx.Now()); err != nil {
		return err
	}
	return tx.Do(`DELETE FROM archive_route_updates WHERE route_no = ? AND side = ? AND creation_command_id = ? AND sequence <= ?`,
		s.RouteNo, int32(s.Role), s.Creation, sequence-archive.KeptRouteUpdates)
}

// routeJobs returns IDs of active jobs that use the route, up to limit.
func routeJobs(tx store.Reader, routeNo int64, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM archive_jobs
		WHERE route_no = ? AND `+jobsql.Open+` ORDER BY job_no LIMIT ?`, routeNo, limit)
}

// requestOpen reports whether the inventory request is still open.
func requestOpen(tx store.Reader, requestNo int64) (open bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM inventory_requests WHERE request_no = ? AND state = 'open')`, requestNo)
}

// anyRequestOpen reports whether any request for the routes of the daemon is open.
func anyRequestOpen(tx store.Reader, daemonNo int64) (open bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM inventory_requests WHERE daemon_no = ? AND state = 'open' AND scope = ?)`, daemonNo,
		int32(pb.InventoryScope_INVENTORY_SCOPE_ROUTES))
}

func queryCommands(tx store.Reader, where string, args ...any) ([]*pb.Command, error) {
	return store.All(tx, func(row *store.Row) (c *pb.Command, err error) {
		err = row.Scan(archive.Column(&c))
		return c, err
	}, `SELECT payload FROM daemon_commands WHERE `+where, args...)
}

// isCreation reports whether control has sent the side's daemon a CreateRoute for it with the ID.
func isCreation(tx store.Reader, routeID uuid.UUID, s *Side, id uuid.UUID) (bool, error) {
	list, err := queryCommands(tx, `id = ? AND daemon_no = ?`, id, s.Daemon.No)
	return slices.ContainsFunc(list, func(c *pb.Command) bool {
		return c.GetCreateRoute().GetRoute().GetRouteId() == routeID.String() && c.GetCreateRoute().GetSide() == s.Role
	}), err
}

// removalAsked reports whether the daemon has a RemoveRoute for the route to answer.
func removalAsked(tx store.Reader, daemonNo int64, routeID string) (bool, error) {
	list, err := queryCommands(tx, `daemon_no = ? AND kind = ? AND state IN ('pending', 'sent')`, daemonNo, int32(archive.RemoveRoute))
	return slices.ContainsFunc(list, func(c *pb.Command) bool { return c.GetRemoveRoute().GetRouteId() == routeID }), err
}

// forgetRoutes deletes the removed routes of a daemon. Routes that a job names stay with it.
func forgetRoutes(tx *store.Tx, daemonNo int64) error {
	return tx.Do(`DELETE FROM archive_routes WHERE (source_daemon_no = ?1 OR target_daemon_no = ?1) AND removed_at IS NOT NULL
		AND NOT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.route_no = archive_routes.route_no)`, daemonNo)
}
