package command

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// commandColumns are the columns of a row; the payload is one of two expressions.
func commandColumns(payload string) string {
	return `SELECT c.command_no, c.id, c.daemon_no, d.id, coalesce(c.job_no, 0), c.kind, c.step, c.step_attempt,
		` + payload + `, length(c.payload), c.payload_sha256, c.expected_revision, c.expected_sequence, c.attempts, c.allowance, c.state, c.ack, c.lease,
		c.issued_at, c.first_sent_at, c.last_sent_at, c.acked_at, c.closed_at
	FROM daemon_commands c JOIN daemons d ON d.daemon_no = c.daemon_no `
}

var (
	commandSelect = commandColumns(`c.payload`)
	// The condition on the state is that of the index, word for word: otherwise SQLite would scan the table.
	sqlToSend = commandColumns(`NULL`) + `WHERE c.daemon_no = ` + NumberParam + ` AND c.state IN ('pending', 'sent', 'parked')
			AND c.state <> 'parked' ORDER BY c.command_no`
)

func scanCommand(row *store.Row) (r Row, err error) {
	err = row.Scan(&r.No, &r.ID, &r.Daemon.No, &r.Daemon.ID, &r.JobNo, &r.Kind, &r.Step, &r.StepAttempt, &r.Payload, &r.Size, &r.SHA256,
		&r.ExpectedRevision, &r.ExpectedSequence, &r.Attempts, &r.Allowance, &r.State, archive.Column(&r.Ack), &r.Lease, &r.IssuedAt,
		&r.FirstSentAt, &r.LastSentAt, &r.AckedAt, &r.ClosedAt)
	return r, err
}

// ByNo finds a command by its number; NotFound when there is none.
func ByNo(tx store.Reader, commandNo int64) (Row, error) {
	return scanCommand(tx.QueryRow(commandSelect+`WHERE c.command_no = ?`, commandNo))
}

// ByID finds a command by its ID; NotFound when there is none.
func ByID(tx store.Reader, id uuid.UUID) (Row, error) {
	return scanCommand(tx.QueryRow(commandSelect+`WHERE c.id = ?`, id))
}

// commandsBetween returns up to limit ids in [low, high], ascending.
func commandsBetween(tx store.Reader, low, high uuid.UUID, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM daemon_commands WHERE id BETWEEN ? AND ? ORDER BY id LIMIT ?`, low, high, limit)
}

// commandOwners returns the name of the command's daemon, and the id of its job; uuid.Nil: it is of no job.
func commandOwners(tx store.Reader, commandNo int64) (daemon string, job uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT d.name, j.id FROM daemon_commands c JOIN daemons d ON d.daemon_no = c.daemon_no
		LEFT JOIN archive_jobs j ON j.job_no = c.job_no WHERE c.command_no = ?`, commandNo).Scan(&daemon, &job)
	return daemon, job, err
}

// OfJob returns every command of the job, oldest first.
func OfJob(tx store.Reader, jobNo int64) ([]Row, error) {
	return store.All(tx, scanCommand, commandSelect+`WHERE c.job_no = ? ORDER BY c.command_no`, jobNo)
}

// Standing is OfJob with no more than a job's decisions are made from, for each of its messages reads them all. The rows lack
// the daemon's id, the allowance, the size and the times of sending and closing, and must not be written back. Only
// ReconcileJob (19) and CloseJob (25) have their payloads: that of an AssignJob is as large as the definition.
func Standing(tx store.Reader, jobNo int64) ([]Row, error) {
	return store.All(tx, func(row *store.Row) (r Row, err error) {
		err = row.Scan(&r.No, &r.ID, &r.Daemon.No, &r.Kind, &r.Step, &r.StepAttempt, &r.Payload, &r.SHA256, &r.ExpectedRevision,
			&r.ExpectedSequence, &r.Attempts, &r.State, archive.Column(&r.Ack), &r.Lease, &r.IssuedAt, &r.AckedAt)
		r.JobNo = jobNo
		return r, err
	}, `SELECT command_no, id, daemon_no, kind, step, step_attempt, iif(kind IN (19, 25), payload, NULL) AS payload, payload_sha256,
			expected_revision, expected_sequence, attempts, state, ack, lease, issued_at, acked_at
		FROM daemon_commands WHERE job_no = ? ORDER BY command_no`, jobNo)
}

// commandsToSend returns the commands of the daemon in state pending or sent, in the order of sends, without their
// payloads: many may wait for something else, and each may be large.
func commandsToSend(tx store.Reader, daemonNo int64) ([]Row, error) {
	rows, err := store.All(tx, scanCommand, sqlToSend, daemonNo)
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(a.rank(), b.rank()) })
	return rows, err
}

func selectPayload(tx store.Reader, commandNo int64) (payload []byte, err error) {
	return store.Scalar[[]byte](tx, `SELECT payload FROM daemon_commands WHERE command_no = ?`, commandNo)
}

// insertCommand adds a row and sets its number. Conflict when its id, or its step attempt, exists.
func insertCommand(tx *store.Tx, r *Row) error {
	res, err := tx.Exec(`INSERT INTO daemon_commands (id, daemon_no, job_no, kind, step, step_attempt, payload, payload_sha256,
			expected_revision, expected_sequence, attempts, allowance, state, lease, issued_at)
		VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)`, r.ID, r.Daemon.No, store.OrNull(r.JobNo), int64(r.Kind), int64(r.Step),
		int64(r.StepAttempt), r.Payload, r.SHA256, int64(r.ExpectedRevision), int64(r.ExpectedSequence), int64(r.Attempts),
		int64(r.Allowance), string(r.State), int64(r.Lease), r.IssuedAt)
	r.No = res.LastInsertID()
	return err
}

// UpdateRow writes attempts, allowance, state, ack, lease and times.
func UpdateRow(tx *store.Tx, r *Row) error {
	res, err := tx.Exec(`UPDATE daemon_commands SET attempts = ?, allowance = ?, state = ?, ack = ?, lease = ?, first_sent_at = ?,
			last_sent_at = ?, acked_at = ?, closed_at = ?
		WHERE command_no = ?`, int64(r.Attempts), int64(r.Allowance), string(r.State), archive.Column(&r.Ack), int64(r.Lease), r.FirstSentAt,
		r.LastSentAt, r.AckedAt, r.ClosedAt, r.No)
	if err == nil && res.RowsAffected() == 0 {
		return fault.New(fault.NotFound, "there is no command number %d", r.No)
	}
	return err
}

// closeCommand closes a command and settles its open lease. It returns the daemon; 0 when the command was closed before.
func closeCommand(tx *store.Tx, commandNo int64) (daemonNo int64, err error) {
	var state State
	err = tx.QueryRow(`SELECT daemon_no, state FROM daemon_commands WHERE command_no = ?`, commandNo).Scan(&daemonNo, &state)
	if err != nil || state == Closed {
		return 0, err
	}
	err = tx.Do(`UPDATE daemon_commands SET state = 'closed', closed_at = ?, lease = iif(lease = ?, ?, lease) WHERE command_no = ?`,
		tx.Now(), int64(pb.LeaseState_LEASE_STATE_OPEN), int64(pb.LeaseState_LEASE_STATE_SETTLED), commandNo)
	return daemonNo, err
}

// SelectDeliveries returns the ledger of a command, oldest first.
func SelectDeliveries(tx store.Reader, commandNo int64) ([]Delivery, error) {
	return store.All(tx, func(row *store.Row) (d Delivery, err error) {
		err = row.Scan(&d.No, &d.CommandNo, &d.Attempt, &d.Generation, &d.ClaimedAt, &d.SentAt, &d.AckedAt, &d.Outcome,
			&d.Reason)
		return d, err
	}, `SELECT delivery_no, command_no, attempt, generation, claimed_at, sent_at, acked_at, outcome, reason
		FROM daemon_deliveries WHERE command_no = ? ORDER BY attempt`, commandNo)
}

// insertDelivery adds the command's latest attempt as in flight and ends those in flight before it as superseded.
func insertDelivery(tx *store.Tx, r *Row, generation int64) (deliveryNo int64, err error) {
	if r.Attempts > 1 {
		if err := outdateDeliveries(tx, r.No, "not answered, sent again"); err != nil {
			return 0, err
		}
	}
	res, err := tx.Exec(`INSERT INTO daemon_deliveries (command_no, attempt, generation, claimed_at, outcome) VALUES (?,?,?,?,'in_flight')`,
		r.No, int64(r.Attempts), generation, tx.Now())
	return res.LastInsertID(), err
}

// markDeliveriesSent notes that the bytes of attempts have left, unless they failed. They leave right after their claim.
func markDeliveriesSent(tx *store.Tx, deliveries []int64) error {
	for _, no := range deliveries {
		if err := tx.Do(`UPDATE daemon_deliveries SET sent_at = claimed_at
			WHERE delivery_no = ? AND sent_at IS NULL AND outcome <> 'send_failed'`, no); err != nil {
			return err
		}
	}
	return nil
}

// markDeliveryFailed ends an attempt that is still in flight and not stamped.
func markDeliveryFailed(tx *store.Tx, deliveryNo int64, reason string) error {
	return tx.Do(`UPDATE daemon_deliveries SET outcome = 'send_failed', reason = ?
		WHERE delivery_no = ? AND outcome = 'in_flight' AND sent_at IS NULL`, reason, deliveryNo)
}

// ackDeliveries ends the attempts in flight of a command: the latest as acked, the others as superseded.
func ackDeliveries(tx *store.Tx, r *Row, reason string) error {
	err := tx.Do(`UPDATE daemon_deliveries SET outcome = 'acked', acked_at = ?, reason = ?,
			sent_at = iif(outcome = 'in_flight', claimed_at, sent_at)
		WHERE command_no = ? AND attempt = ? AND outcome <> 'acked'`, tx.Now(), reason, r.No, int64(r.Attempts))
	if err != nil || r.Attempts <= 1 {
		return err
	}
	return outdateDeliveries(tx, r.No, "answered through another send")
}

// outdateDeliveries ends the attempts in flight of a command as superseded.
func outdateDeliveries(tx *store.Tx, commandNo int64, reason string) error {
	return tx.Do(`UPDATE daemon_deliveries SET outcome = 'superseded', reason = ? WHERE command_no = ? AND outcome = 'in_flight'`,
		reason, commandNo)
}

// pruneCommands deletes up to limit closed commands of no job that nothing refers to and that ended before the
// time, with their ledger, and returns how many.
func pruneCommands(tx *store.Tx, before time.Time, limit int) (int64, error) {
	res, err := tx.Exec(`DELETE FROM daemon_commands WHERE command_no IN (SELECT c.command_no FROM daemon_commands c
		WHERE c.job_no IS NULL AND c.state = 'closed' AND c.closed_at < ?
			AND NOT EXISTS (SELECT 1 FROM archive_timeline t WHERE t.command_no = c.command_no)
			AND NOT EXISTS (SELECT 1 FROM archive_events e WHERE e.command_no = c.command_no)
			AND NOT EXISTS (SELECT 1 FROM archive_evidence v WHERE v.command_no = c.command_no)
		ORDER BY c.command_no LIMIT ?)`, before, limit)
	return res.RowsAffected(), err
}

// NumberParam is a parameter for the number of a daemon or route in a statement that every job runs. SQLite may prepare a statement
// anew whenever a bare parameter goes from 1 to another number or back, as it does all the time between the first two daemons.
const NumberParam = `(? + 0)`
