package daemon

import (
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func scanEvent(row *store.Row) (o OutboxEvent, err error) {
	err = row.Scan(archive.Column(&o.Event), &o.Sent, &o.Acked)
	return o, err
}

// selectEvents returns up to limit events of the job from the sequence on, ascending.
func selectEvents(tx store.Reader, job uuid.UUID, from uint64, limit int) ([]OutboxEvent, error) {
	return store.All(tx, scanEvent, "SELECT event, sent, acked FROM outbox WHERE job_id = ? AND sequence >= ? ORDER BY sequence LIMIT ?",
		job, int64(from), limit)
}

// unackedEvents returns up to limit events that control has not confirmed, from the sequence on, ascending.
func unackedEvents(tx store.Reader, job uuid.UUID, from uint64, limit int) ([]OutboxEvent, error) {
	return store.All(tx, scanEvent, "SELECT event, sent, acked FROM outbox WHERE job_id = ? AND sequence >= ? AND acked = 0 ORDER BY sequence LIMIT ?",
		job, int64(from), limit)
}

// unackedCommands returns the command IDs of the job's unconfirmed events.
func unackedCommands(tx store.Reader, job uuid.UUID) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, "SELECT DISTINCT command_id FROM outbox WHERE job_id = ? AND acked = 0", job)
}

// lastEvent returns the newest event of the lease, of one of the kinds when any is named.
func lastEvent(tx store.Reader, command uuid.UUID, kinds ...pb.JobEventKind) (OutboxEvent, bool, error) {
	query, args := "SELECT event, sent, acked FROM outbox WHERE command_id = ?", []any{command}
	if len(kinds) > 0 {
		query += " AND kind IN (?" + strings.Repeat(", ?", len(kinds)-1) + ")"
		for _, k := range kinds {
			args = append(args, int64(k))
		}
	}
	o, err := scanEvent(tx.QueryRow(query+" ORDER BY sequence DESC LIMIT 1", args...))
	ok, err := store.Found(err)
	return o, ok, err
}

// stepEvidence returns the evidence of the newest STEP_COMPLETED of the step, nil when there is none.
func stepEvidence(tx store.Reader, job uuid.UUID, step pb.JobStep) (*pb.StepEvidence, error) {
	o, err := scanEvent(tx.QueryRow(`SELECT event, sent, acked FROM outbox WHERE job_id = ? AND step = ? AND kind = ?
		ORDER BY sequence DESC LIMIT 1`, job, int64(step), int64(pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED)))
	if ok, err := store.Found(err); !ok {
		return nil, err
	}
	return o.Event.GetEvidence(), nil
}

// outboxDepth is the number of events that control has not confirmed.
func outboxDepth(tx store.Reader) (uint64, error) {
	var n uint64
	return n, tx.QueryRow("SELECT count(*) FROM outbox INDEXED BY outbox_unacked WHERE acked = 0").Scan(&n)
}

// selectBacklogs returns every outbox that has something unconfirmed.
func selectBacklogs(tx store.Reader) ([]backlog, error) {
	return store.All(tx, func(row *store.Row) (b backlog, err error) {
		err = row.Scan(&b.key.id, &b.key.side, &b.first, &b.last)
		return b, err
	}, `SELECT job_id, 0, min(sequence), max(sequence) FROM outbox INDEXED BY outbox_unacked WHERE acked = 0 GROUP BY job_id
		UNION ALL SELECT route_id, side, acked_sequence + 1, last_sequence FROM routes WHERE acked_sequence < last_sequence`)
}

// insertEvent stores a new event.
func insertEvent(tx *store.Tx, e *pb.JobEvent) error {
	return tx.Do("INSERT INTO outbox(job_id, sequence, command_id, kind, step, event, sent, acked) VALUES(?, ?, ?, ?, ?, ?, 0, 0)",
		uuid.MustParse(e.GetJobId()), e.GetSequence(), uuid.MustParse(e.GetCommandId()), e.GetKind(), e.GetStep(), archive.Column(&e))
}

// replaceEvent replaces an event that was never sent; Conflict when it was.
func replaceEvent(tx *store.Tx, e *pb.JobEvent) error {
	job := uuid.MustParse(e.GetJobId())
	res, err := tx.Exec("UPDATE outbox SET event = ? WHERE job_id = ? AND sequence = ? AND kind = ? AND sent = 0", archive.Column(&e), job,
		int64(e.GetSequence()), int64(e.GetKind()))
	if err == nil && res.RowsAffected() == 0 {
		return fault.New(fault.Conflict, "event %d of job %s was sent and cannot change", e.GetSequence(), job)
	}
	return err
}

// markSent marks the events as sent, before their bytes leave: from then on they do not change.
func markSent(tx *store.Tx, job uuid.UUID, events []OutboxEvent) error {
	for _, e := range events {
		if e.Sent {
			continue
		}
		if err := tx.Do("UPDATE outbox SET sent = 1 WHERE job_id = ? AND sequence = ?", job, e.Event.GetSequence()); err != nil {
			return err
		}
	}
	return nil
}

// markAcked marks the job's events up to the sequence as confirmed and returns how many were not yet.
func markAcked(tx *store.Tx, job uuid.UUID, through uint64) (int64, error) {
	res, err := tx.Exec("UPDATE outbox SET acked = 1, sent = 1 WHERE job_id = ? AND sequence <= ? AND acked = 0", job, int64(through))
	return res.RowsAffected(), err
}

// dropOutbox removes every unconfirmed event of the job and returns the highest sequence removed, 0 when none.
func dropOutbox(tx *store.Tx, job uuid.UUID) (highest uint64, err error) {
	if err := tx.QueryRow("SELECT coalesce(max(sequence), 0) FROM outbox WHERE job_id = ? AND acked = 0", job).Scan(&highest); err != nil {
		return 0, err
	}
	return highest, tx.Do("DELETE FROM outbox WHERE job_id = ? AND acked = 0", job)
}

// dropEventsAbove removes the job's events above the sequence.
func dropEventsAbove(tx *store.Tx, job uuid.UUID, sequence uint64) error {
	return tx.Do("DELETE FROM outbox WHERE job_id = ? AND sequence > ?", job, int64(sequence))
}

// trimEvents drops confirmed PROGRESS, STALLED and RESUMED events beyond the newest keep of the job and returns
// the highest sequence dropped, 0 when none.
func trimEvents(tx *store.Tx, job uuid.UUID, keep int) (uint64, error) {
	const kinds = "kind IN (20, 21, 22)" // PROGRESS, STALLED, RESUMED
	var through uint64
	err := tx.QueryRow("SELECT sequence FROM outbox WHERE job_id = ? AND acked = 1 AND "+kinds+
		" ORDER BY sequence DESC LIMIT 1 OFFSET ?", job, keep).Scan(&through)
	if ok, err := store.Found(err); !ok {
		return 0, err
	}
	return through, tx.Do("DELETE FROM outbox WHERE job_id = ? AND acked = 1 AND "+kinds+" AND sequence <= ?", job, int64(through))
}
