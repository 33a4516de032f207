package job

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/store"
)

const peerColumns = `daemon_no, id, name, generation, online, paused, limits, minor, registered_at, last_seen_at, clock_skew_ms`

func scanPeer(row *store.Row) (p Peer, err error) {
	err = row.Scan(&p.No, &p.ID, &p.Name, &p.Generation, &p.Online, &p.Paused, archive.Column(&p.Limits), &p.Minor, &p.RegisteredAt,
		&p.LastSeenAt, &p.ClockSkewMS)
	return p, err
}

func peerByNo(tx store.Reader, daemonNo int64) (Peer, error) {
	return scanPeer(tx.QueryRow(`SELECT `+peerColumns+` FROM daemons WHERE daemon_no = ?`, daemonNo))
}

func peerByID(tx store.Reader, id uuid.UUID) (Peer, bool, error) {
	p, err := scanPeer(tx.QueryRow(`SELECT `+peerColumns+` FROM daemons WHERE id = ? AND forgotten_at IS NULL`, id))
	ok, err := store.Found(err)
	return p, ok, err
}

// peerHas reports whether the daemon announced the capability when it registered last.
func peerHas(tx store.Reader, daemonNo int64, capability string) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM daemon_capabilities WHERE daemon_no = ? AND name = ?)`, daemonNo, capability)
}

// jobAlerted reports whether the job has an open alert of the kind about the daemon.
func jobAlerted(tx store.Reader, kind archive.AlertKind, daemonNo, jobNo int64) (open bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_alerts
		WHERE kind = ? AND coalesce(daemon_no, 0) = ? AND coalesce(job_no, 0) = ? AND cleared_at IS NULL)`,
		string(kind), daemonNo, jobNo)
}

func selectRouteNo(tx store.Reader, id uuid.UUID) (no int64, ok bool, err error) {
	ok, err = store.Found(tx.QueryRow(`SELECT route_no FROM archive_routes WHERE id = ? AND removed_at IS NULL`, id).Scan(&no))
	return no, ok, err
}

const eventSelect = `SELECT daemon_no, message FROM archive_events WHERE `

func scanEvent(row *store.Row) (e Stored, err error) {
	err = row.Scan(&e.DaemonNo, archive.Column(&e.Message))
	return e, err
}

// eventByID returns nil if there is none, and so does eventAt.
func eventByID(tx store.Reader, id uuid.UUID) (*pb.JobEvent, error) {
	e, err := scanEvent(tx.QueryRow(eventSelect+`event_id = ?`, id))
	return e.Message, store.NoRowIsZero(err)
}

func eventAt(tx store.Reader, jobNo int64, sequence uint64) (*pb.JobEvent, error) {
	e, err := scanEvent(tx.QueryRow(eventSelect+`job_no = ? AND sequence = ?`, jobNo, int64(sequence)))
	return e.Message, store.NoRowIsZero(err)
}

// selectEvents returns all that are kept, ascending; kind 0 stands for any.
func selectEvents(tx store.Reader, jobNo int64, kind pb.JobEventKind) ([]Stored, error) {
	return store.All(tx, scanEvent, eventSelect+`job_no = ? AND ? IN (0, kind) ORDER BY sequence`, jobNo, int32(kind))
}

func insertEvent(tx *store.Tx, p *Participant, commandNo int64, m *pb.JobEvent) error {
	return tx.Do(`INSERT INTO archive_events (job_no, sequence, event_id, daemon_no, command_no, kind, message, received_at)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?)`, p.JobNo, int64(m.GetSequence()), idOf(m.GetEventId()), p.DaemonNo, commandNo, int32(m.GetKind()),
		archive.Column(&m), tx.Now())
}

// trimEvents removes PROGRESS, STALLED and RESUMED rows of the daemon in the job beyond the newest keep of them.
// The kinds are those of progress: they prove nothing.
func trimEvents(tx *store.Tx, jobNo, daemonNo int64, keep int) error {
	return tx.Do(`DELETE FROM archive_events WHERE job_no = ?1 AND daemon_no = ?2 AND kind IN (20, 21, 22)
		AND sequence <= coalesce((SELECT sequence FROM archive_events WHERE job_no = ?1 AND daemon_no = ?2
			AND kind IN (20, 21, 22) ORDER BY sequence DESC LIMIT 1 OFFSET ?3), 0)`, jobNo, daemonNo, keep)
}

func selectAsides(tx store.Reader, jobNo, daemonNo int64) ([]Aside, error) {
	return store.All(tx, func(row *store.Row) (a Aside, err error) {
		err = row.Scan(&a.Generation, archive.Column(&a.Message))
		return a, err
	}, `SELECT generation, message FROM archive_events_aside
		WHERE job_no = ? AND daemon_no = `+command.NumberParam+` ORDER BY sequence`, jobNo, daemonNo)
}

func anyAside(tx store.Reader, jobNo int64) (some bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_events_aside WHERE job_no = ?) AS some`, jobNo)
}

func insertAside(tx *store.Tx, jobNo int64, link archive.Link, m *pb.JobEvent) error {
	return tx.Do(`INSERT INTO archive_events_aside (job_no, daemon_no, generation, sequence, message)
		VALUES (?, ?, ?, ?, ?)`, jobNo, link.Daemon.No, link.Generation, int64(m.GetSequence()), archive.Column(&m))
}

func dropAsides(tx *store.Tx, jobNo, daemonNo int64) error {
	return tx.Do(`DELETE FROM archive_events_aside WHERE job_no = ? AND daemon_no = ?`, jobNo, daemonNo)
}

// selectProofs has the steps that are completed.
func selectProofs(tx store.Reader, jobNo int64) (map[pb.JobStep]Proof, error) {
	all := map[pb.JobStep]Proof{}
	return all, store.Each(tx, func(row *store.Row) error {
		var step pb.JobStep
		var p Proof
		err := row.Scan(&step, &p.CommandNo, &p.SHA256, archive.Column(&p.Message), &p.At)
		all[step] = p
		return err
	}, `SELECT step, command_no, sha256, evidence, stored_at FROM archive_evidence WHERE job_no = ?`, jobNo)
}

func putProof(tx *store.Tx, jobNo int64, step pb.JobStep, p *Proof) error {
	return tx.Do(`INSERT INTO archive_evidence (job_no, step, command_no, sha256, evidence, stored_at) VALUES (?, ?, ?, ?, ?, ?)
		ON CONFLICT (job_no, step) DO UPDATE SET command_no = excluded.command_no, sha256 = excluded.sha256,
			evidence = excluded.evidence, stored_at = excluded.stored_at`, jobNo, int32(step), p.CommandNo, p.SHA256,
		archive.Column(&p.Message), p.At)
}

const previewColumns = `preview_no, id, request, state, draft, coalesce(job_no, 0)`

func scanPreview(row *store.Row) (p Preview, ok bool, err error) {
	ok, err = store.Found(row.Scan(&p.No, &p.ID, store.JSON(&p.Request), &p.State, archive.Column(&p.Draft), &p.JobNo))
	return p, ok, err
}

func previewByID(tx store.Reader, id uuid.UUID) (Preview, bool, error) {
	return scanPreview(tx.QueryRow(`SELECT `+previewColumns+` FROM archive_previews WHERE id = ?`, id))
}

func previewOfJob(tx store.Reader, jobNo int64) (Preview, bool, error) {
	return scanPreview(tx.QueryRow(`SELECT `+previewColumns+` FROM archive_previews WHERE job_no = ?
		ORDER BY preview_no LIMIT 1`, jobNo))
}

func takePreview(tx *store.Tx, previewNo, jobNo int64) error {
	return tx.Do(`UPDATE archive_previews SET job_no = ? WHERE preview_no = ?`, jobNo, previewNo)
}

// selectHolder returns the job that holds the name now; 0 when nobody does.
func selectHolder(tx store.Reader, v Reservation) (no int64, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT job_no FROM archive_reservations WHERE daemon_no = ? AND kind = ? AND name = ?
		AND released_at IS NULL`, v.DaemonNo, v.Kind, v.Name).Scan(&no))
	return no, err
}

func scanReservation(row *store.Row) (v Reservation, err error) {
	err = row.Scan(&v.JobNo, &v.DaemonNo, &v.Kind, &v.Name)
	return v, err
}

func selectReservations(tx store.Reader, jobNo int64) ([]Reservation, error) {
	return store.All(tx, scanReservation, `SELECT job_no, daemon_no, kind, name FROM archive_reservations WHERE job_no = ?
		AND released_at IS NULL ORDER BY reservation_no`, jobNo)
}

// insertReservation takes the name; Conflict when another job holds it.
func insertReservation(tx *store.Tx, v Reservation) error {
	return tx.Do(`INSERT INTO archive_reservations (job_no, daemon_no, kind, name) VALUES (?, ?, ?, ?)`, v.JobNo,
		v.DaemonNo, v.Kind, v.Name)
}

// deleteReservation gives up one name of the job.
func deleteReservation(tx *store.Tx, v Reservation) error {
	return tx.Do(`UPDATE archive_reservations SET released_at = ? WHERE job_no = ? AND daemon_no = ? AND kind = ?
		AND name = ? AND released_at IS NULL`, tx.Now(), v.JobNo, v.DaemonNo, v.Kind, v.Name)
}

// releaseReservations frees all names of the job, and returns those that it has borrowed to their lenders.
func releaseReservations(tx *store.Tx, jobNo int64) error {
	lent, err := selectLent(tx, jobNo)
	if err == nil {
		err = tx.Do(`UPDATE archive_reservations SET released_at = ? WHERE job_no = ? AND released_at IS NULL`, tx.Now(), jobNo)
	}
	for _, v := range lent {
		if err == nil {
			err = insertReservation(tx, v)
		}
	}
	return err
}

func insertEntry(tx *store.Tx, e *Entry) error {
	return tx.Do(`INSERT INTO archive_timeline (job_no, daemon_no, command_no, at, event, state, detail)
		VALUES (?, ?, ?, ?, ?, ?, ?)`, e.JobNo, store.OrNull(e.DaemonNo), store.OrNull(e.CommandNo), e.At, e.Event, int32(e.State),
		string(e.Detail))
}

// selectTimeline returns up to limit entries after the number, oldest first.
func selectTimeline(tx store.Reader, jobNo, after int64, limit int) ([]Entry, error) {
	return store.All(tx, func(row *store.Row) (e Entry, err error) {
		err = row.Scan(&e.No, &e.JobNo, &e.DaemonNo, &e.Daemon, &e.CommandNo, &e.CommandID, &e.At, &e.Event,
			&e.State, (*[]byte)(&e.Detail))
		return e, err
	}, `SELECT t.entry_no, t.job_no, coalesce(t.daemon_no, 0), coalesce(d.name, ''),
			coalesce(t.command_no, 0), c.id, t.at, t.event, t.state, t.detail
		FROM archive_timeline t LEFT JOIN daemons d ON d.daemon_no = t.daemon_no
			LEFT JOIN daemon_commands c ON c.command_no = t.command_no
		WHERE t.job_no = ? AND t.entry_no > ? ORDER BY t.entry_no LIMIT ?`, jobNo, after, limit)
}

// timelineHead is the number of the last entry.
func timelineHead(tx store.Reader) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(entry_no), 0) FROM archive_timeline`)
}

// metaArchiveHold holds the time, in microseconds, since which every participant must have registered.
const metaArchiveHold = `archive_hold_since`

// selectHold is the time since which every participant must have registered before commands go out again (archive 4.6); zero
// when there is none.
func selectHold(tx store.Reader) (time.Time, error) {
	n, found, err := store.MetaNumber(tx, metaArchiveHold)
	if err != nil || !found {
		return time.Time{}, err
	}
	return time.UnixMicro(n).UTC(), nil
}

func setHold(tx *store.Tx, since time.Time) error {
	return store.SetMetaNumber(tx, metaArchiveHold, since.UnixMicro())
}
