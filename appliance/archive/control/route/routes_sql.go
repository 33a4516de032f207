package route

import (
	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

const routeSelect = `SELECT r.route_no, r.id, r.name, r.route, r.state, r.broken, r.error, r.created_at, r.updated_at, r.removed_at,
		s.daemon_no, s.id, s.name, s.role, s.online, t.daemon_no, t.id, t.name, t.role, t.online
	FROM archive_routes r JOIN daemons s ON s.daemon_no = r.source_daemon_no JOIN daemons t ON t.daemon_no = r.target_daemon_no
	WHERE `

func scanRoute(row *store.Row) (v Route, err error) {
	var message, detail []byte
	s, t := &v.Source, &v.Target
	if err := row.Scan(&v.No, &v.ID, &v.Name, &message, &v.State, &v.Broken, &detail, &v.CreatedAt, &v.UpdatedAt, &v.RemovedAt,
		&s.Ref.No, &s.Ref.ID, &s.Name, &s.Role, &s.Online, &t.Ref.No, &t.Ref.ID, &t.Name, &t.Role, &t.Online); err != nil {
		return v, err
	}
	v.Message = &pb.Route{}
	if _, err := archive.ReadStored(message, v.Message); err != nil {
		return v, err
	}
	v.Error, err = archive.ReadStoredDetail(detail)
	return v, err
}

func queryRoutes(tx store.Reader, where string, args ...any) ([]Route, error) {
	return store.All(tx, scanRoute, routeSelect+where, args...)
}

func queryRoute(tx store.Reader, where string, args ...any) (Route, bool, error) {
	list, err := queryRoutes(tx, where, args...)
	if err != nil || len(list) == 0 {
		return Route{}, false, err
	}
	return list[0], true, nil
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

// selectRoutes returns up to limit routes after the number; removed ones only when asked.
func selectRoutes(tx store.Reader, removed bool, after int64, limit int) ([]Route, error) {
	return queryRoutes(tx, `r.route_no > ? AND (? OR r.removed_at IS NULL) ORDER BY r.route_no LIMIT ?`, after, removed, limit)
}

// routesOf returns the routes of the daemon that are not removed at both of its sides.
func routesOf(tx store.Reader, daemonNo int64) ([]Route, error) {
	return queryRoutes(tx, `(r.source_daemon_no = ?1 OR r.target_daemon_no = ?1) AND r.state <> ?2 ORDER BY r.route_no`, daemonNo,
		int32(pb.RouteState_ROUTE_STATE_REMOVED))
}

func insertRoute(tx *store.Tx, v *Route) error {
	message, err := archive.Stored(v.Message)
	if err != nil {
		return err
	}
	res, err := tx.Exec(`INSERT INTO archive_routes (id, name, kind, source_daemon_no, target_daemon_no, route, state, created_at,
			updated_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`, v.ID, v.Name, int32(v.Message.GetKind()), v.Source.Ref.No, v.Target.Ref.No,
		message, int32(v.State), v.CreatedAt, v.UpdatedAt)
	v.No = res.LastInsertID()
	return err
}

func updateRoute(tx *store.Tx, v *Route) error {
	detail, err := archive.Stored(v.Error)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`UPDATE archive_routes SET state = ?, broken = ?, error = ?, updated_at = ?, removed_at = ? WHERE route_no = ?`,
		int32(v.State), v.Broken, detail, v.UpdatedAt, v.RemovedAt, v.No)
	return err
}

func updateMessage(tx *store.Tx, v *Route) error {
	message, err := archive.Stored(v.Message)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`UPDATE archive_routes SET route = ? WHERE route_no = ?`, message, v.No)
	return err
}

const sideSelect = `SELECT s.route_no, s.side, s.daemon_no, d.id, s.creation_command_id, s.latest_command_id,
		coalesce(c.command_no, 0), s.accepted, s.nonce, s.last_sequence, s.fresh_after, s.state, s.probe, s.error, s.quarantined,
		s.quarantine, s.asked_no, s.asked_after, s.remove_command_id, s.updated_at
	FROM archive_route_sides s JOIN daemons d ON d.daemon_no = s.daemon_no
		LEFT JOIN daemon_commands c ON c.id = s.latest_command_id
	WHERE `

func scanSide(row *store.Row) (s Side, err error) {
	var (
		probe, detail                []byte
		remove                       uuid.NullUUID
		last, freshAfter, askedAfter int64
	)
	err = row.Scan(&s.RouteNo, &s.Role, &s.Daemon.No, &s.Daemon.ID, &s.Creation, &s.Latest,
		&s.LatestNo, &s.Accepted, &s.Nonce, &last, &freshAfter, &s.State, &probe, &detail, &s.Quarantined, &s.Quarantine, &s.AskedNo,
		&askedAfter, &remove, &s.UpdatedAt)
	if err != nil {
		return s, err
	}
	s.LastSequence, s.FreshAfter, s.AskedAfter, s.Remove = uint64(last), uint64(freshAfter), uint64(askedAfter), remove.UUID
	if probe != nil {
		s.Probe = &pb.ProbeResult{}
		if _, err := archive.ReadStored(probe, s.Probe); err != nil {
			return s, err
		}
	}
	s.Error, err = archive.ReadStoredDetail(detail)
	return s, err
}

func querySide(tx store.Reader, where string, args ...any) (Side, bool, error) {
	s, err := scanSide(tx.QueryRow(sideSelect+where, args...))
	ok, err := store.Found(err)
	return s, ok, err
}

// selectSides reads the sides that a route has. Every step of a job asks for both.
func selectSides(tx store.Reader, routeNo int64) ([]Side, error) {
	return store.All(tx, scanSide, sideSelect+`s.route_no = `+command.NumberParam, routeNo)
}

func selectSide(tx store.Reader, routeNo int64, role pb.ParticipantRole) (Side, bool, error) {
	return querySide(tx, `s.route_no = ? AND s.side = ?`, routeNo, int32(role))
}

// sideOfCommand finds the side by the ID of its latest or removing command.
func sideOfCommand(tx store.Reader, id uuid.UUID) (Side, bool, error) {
	return querySide(tx, `s.latest_command_id = ?1 OR s.remove_command_id = ?1`, id)
}

func putSide(tx *store.Tx, s *Side) error {
	probe, err := archive.Stored(s.Probe)
	if err != nil {
		return err
	}
	detail, err := archive.Stored(s.Error)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`INSERT INTO archive_route_sides (route_no, side, daemon_no, creation_command_id, latest_command_id, accepted,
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
		int32(s.State), probe, detail, s.Quarantined, s.Quarantine, s.AskedNo, int64(s.AskedAfter),
		store.IDOrNull(s.Remove), s.UpdatedAt)
	return err
}

const routeUpdateSelect = `SELECT route_no, side, creation_command_id, sequence, update_id, buffered, message, received_at
	FROM archive_route_updates WHERE `

func queryRouteUpdates(tx store.Reader, where string, args ...any) ([]Update, error) {
	return store.All(tx, func(row *store.Row) (Update, error) {
		var (
			u        = Update{Message: &pb.RouteUpdate{}}
			sequence int64
			message  []byte
		)
		if err := row.Scan(&u.RouteNo, &u.Side, &u.Creation, &sequence, &u.ID, &u.Buffered, &message, &u.At); err != nil {
			return Update{}, err
		}
		u.Sequence = uint64(sequence)
		if _, err := archive.ReadStored(message, u.Message); err != nil {
			return Update{}, err
		}
		return u, nil
	}, routeUpdateSelect+where, args...)
}

func routeUpdateAt(tx store.Reader, s *Side, sequence uint64) (Update, bool, error) {
	return firstUpdate(queryRouteUpdates(tx, `route_no = ? AND side = ? AND creation_command_id = ? AND sequence = ?`, s.RouteNo,
		int32(s.Role), s.Creation, int64(sequence)))
}

func routeUpdateByID(tx store.Reader, s *Side, id uuid.UUID) (Update, bool, error) {
	return firstUpdate(queryRouteUpdates(tx, `route_no = ? AND side = ? AND creation_command_id = ? AND update_id = ? LIMIT 1`, s.RouteNo,
		int32(s.Role), s.Creation, id))
}

func firstUpdate(list []Update, err error) (Update, bool, error) {
	if err != nil || len(list) == 0 {
		return Update{}, false, err
	}
	return list[0], true, nil
}

// selectBuffered counts the buffered updates of the side.
func selectBuffered(tx store.Reader, s *Side) (n int, err error) {
	err = tx.QueryRow(`SELECT count(*) FROM archive_route_updates WHERE route_no = ? AND side = ? AND creation_command_id = ?
		AND buffered = 1`, s.RouteNo, int32(s.Role), s.Creation).Scan(&n)
	return n, err
}

// routeUpdates returns up to limit applied updates of the side, newest first.
func routeUpdates(tx store.Reader, routeNo int64, role pb.ParticipantRole, limit int) ([]Update, error) {
	return queryRouteUpdates(tx, `route_no = ? AND side = ? AND buffered = 0 ORDER BY received_at DESC, sequence DESC LIMIT ?`, routeNo,
		int32(role), limit)
}

func insertUpdate(tx *store.Tx, u *Update) error {
	message, err := archive.Stored(u.Message)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`INSERT INTO archive_route_updates (route_no, side, creation_command_id, sequence, update_id, buffered, message,
			received_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?)`, u.RouteNo, int32(u.Side), u.Creation, int64(u.Sequence), u.ID, u.Buffered,
		message, u.At)
	return err
}

func markApplied(tx *store.Tx, u *Update) error {
	_, err := tx.Exec(`UPDATE archive_route_updates SET buffered = 0 WHERE route_no = ? AND side = ? AND creation_command_id = ?
		AND sequence = ?`, u.RouteNo, int32(u.Side), u.Creation, int64(u.Sequence))
	return err
}

// oldestApplied is the sequence of the oldest applied update that is kept of the side's creation; 0 when there is none.
func oldestApplied(tx store.Reader, s *Side) (sequence uint64, err error) {
	var n int64
	err = tx.QueryRow(`SELECT coalesce(min(sequence), 0) FROM archive_route_updates WHERE route_no = ? AND side = ?
		AND creation_command_id = ? AND buffered = 0`, s.RouteNo, int32(s.Role), s.Creation).Scan(&n)
	return uint64(n), err
}

// trimUpdates deletes the updates of the side's creation through the sequence.
func trimUpdates(tx *store.Tx, s *Side, through uint64) error {
	_, err := tx.Exec(`DELETE FROM archive_route_updates WHERE route_no = ? AND side = ? AND creation_command_id = ? AND sequence <= ?`,
		s.RouteNo, int32(s.Role), s.Creation, int64(through))
	return err
}

func dropBuffered(tx *store.Tx, s *Side) error {
	_, err := tx.Exec(`DELETE FROM archive_route_updates WHERE route_no = ? AND side = ? AND creation_command_id = ? AND buffered = 1`,
		s.RouteNo, int32(s.Role), s.Creation)
	return err
}

func selectDaemon(tx store.Reader, id uuid.UUID) (d Daemon, ok bool, err error) {
	err = tx.QueryRow(`SELECT daemon_no, id, name, role, online FROM daemons WHERE id = ? AND forgotten_at IS NULL`, id).
		Scan(&d.Ref.No, &d.Ref.ID, &d.Name, &d.Role, &d.Online)
	if ok, err = store.Found(err); !ok {
		return d, false, err
	}
	d.Capabilities, err = registry.DaemonCapabilities(tx, d.Ref.No)
	return d, err == nil, err
}

func selectStorage(tx store.Reader, daemonNo int64) ([]*pb.StorageEntry, error) {
	list, err := inventory.SelectStorage(tx, daemonNo)
	var out []*pb.StorageEntry
	for _, s := range list {
		out = append(out, s.Entry)
	}
	return out, err
}

// routeJobs returns IDs of active jobs that use the route, up to limit.
func routeJobs(tx store.Reader, routeNo int64, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM archive_jobs
		WHERE route_no = ? AND `+jobsql.Open+` ORDER BY job_no LIMIT ?`, routeNo, limit)
}

// requestOpen reports whether the inventory request is still open.
func requestOpen(tx store.Reader, requestNo int64) (open bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM inventory_requests WHERE request_no = ? AND state = 'open')`, requestNo).Scan(&open)
	return open, err
}

// anyRequestOpen reports whether any request for the routes of the daemon is open.
func anyRequestOpen(tx store.Reader, daemonNo int64) (open bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM inventory_requests WHERE daemon_no = ? AND state = 'open' AND scope = ?)`, daemonNo,
		int32(pb.InventoryScope_INVENTORY_SCOPE_ROUTES)).Scan(&open)
	return open, err
}

// routeCreation returns the CreateRoute of the daemon with the ID.
func routeCreation(tx store.Reader, daemonNo int64, id uuid.UUID) (*pb.CreateRoute, bool, error) {
	var payload []byte
	err := tx.QueryRow(`SELECT payload FROM daemon_commands WHERE id = ? AND daemon_no = ? AND kind = ?`, id, daemonNo,
		int32(archive.CreateRoute)).Scan(&payload)
	if ok, err := store.Found(err); !ok {
		return nil, false, err
	}
	c := &pb.Command{}
	_, err = archive.ReadStored(payload, c)
	return c.GetCreateRoute(), err == nil && c.GetCreateRoute() != nil, err
}

// routeRemovals returns the payloads of RemoveRoute commands of the daemon that are not answered.
func routeRemovals(tx store.Reader, daemonNo int64) ([]*pb.Command, error) {
	blobs, err := store.Column[[]byte](tx, `SELECT payload FROM daemon_commands WHERE daemon_no = ? AND kind = ? AND state IN ('pending', 'sent')
		ORDER BY command_no`, daemonNo, int32(archive.RemoveRoute))
	var out []*pb.Command
	for _, b := range blobs {
		c := &pb.Command{}
		if err := proto.Unmarshal(b, c); err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, err
}

// forgetRoutes deletes the removed routes of a daemon. Routes that a job names stay with it.
func forgetRoutes(tx *store.Tx, daemonNo int64) error {
	_, err := tx.Exec(`DELETE FROM archive_routes WHERE (source_daemon_no = ?1 OR target_daemon_no = ?1) AND removed_at IS NOT NULL
		AND NOT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.route_no = archive_routes.route_no)`, daemonNo)
	return err
}
