package command

import (
	"time"

	"signalbox/store"
)

// openDeliveries holds for attempts that have not ended.
const openDeliveries = ` AND outcome IN ('in_flight', 'acked')`

// selectDeliveries returns the ledger of a command, oldest first.
func selectDeliveries(tx store.Reader, commandNo int64) ([]Delivery, error) {
	return store.List(tx, func(row *store.Row) (d Delivery, err error) {
		var sent, acked, finished time.Time
		err = row.Scan(&d.No, &d.CommandNo, &d.Attempt, &d.Transport, &d.Session, &d.Worker, &d.ClaimedAt, &sent, &acked,
			&finished, &d.Outcome, &d.Reason)
		d.SentAt, d.AckedAt, d.FinishedAt = store.TimeOrNil(sent), store.TimeOrNil(acked), store.TimeOrNil(finished)
		return d, err
	}, `SELECT delivery_no, command_no, attempt, transport, session_id, worker_id, claimed_at, sent_at,
		acked_at, finished_at, outcome, reason FROM deliveries WHERE command_no = ? ORDER BY attempt`, commandNo)
}

// insertDelivery appends an attempt to the ledger, numbering it, after it has superseded the open ones.
func insertDelivery(tx *store.Tx, d Delivery) (int64, error) {
	if err := finishDeliveries(tx, d.CommandNo, d.ClaimedAt, DeliverySuperseded, nil); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`INSERT INTO deliveries (command_no, attempt, transport, session_id, worker_id, claimed_at, outcome)
		SELECT ?, 1 + coalesce(max(attempt), 0), ?, ?, ?, ?, ? FROM deliveries WHERE command_no = ?`,
		d.CommandNo, string(d.Transport), d.Session, d.Worker, d.ClaimedAt, string(d.Outcome), d.CommandNo)
	return res.LastInsertID(), err
}

// markDeliverySent stamps an attempt; a second stamp changes nothing.
func markDeliverySent(tx *store.Tx, deliveryNo int64, at time.Time) error {
	return tx.Do(`UPDATE deliveries SET sent_at = ? WHERE delivery_no = ? AND sent_at IS NULL`, at, deliveryNo)
}

// ackDeliveries marks the open attempts of a command that were not acked yet.
func ackDeliveries(tx *store.Tx, commandNo int64, at time.Time) error {
	return tx.Do(`UPDATE deliveries SET acked_at = ?, outcome = 'acked' WHERE command_no = ? AND outcome = 'in_flight'`,
		at, commandNo)
}

// finishDelivery ends one attempt when it is still open, and reports whether it was.
func finishDelivery(tx *store.Tx, deliveryNo int64, at time.Time, outcome DeliveryOutcome, reason *string) (bool, error) {
	res, err := tx.Exec(`UPDATE deliveries SET finished_at = ?, outcome = ?, reason = ? WHERE delivery_no = ?`+openDeliveries,
		at, string(outcome), reason, deliveryNo)
	return res.RowsAffected() == 1, err
}

// finishDeliveries ends every open attempt of a command.
func finishDeliveries(tx *store.Tx, commandNo int64, at time.Time, outcome DeliveryOutcome, reason *string) error {
	return tx.Do(`UPDATE deliveries SET finished_at = ?, outcome = ?, reason = ? WHERE command_no = ?`+openDeliveries,
		at, string(outcome), reason, commandNo)
}

func wasSent(tx store.Reader, no int64) (sent bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM deliveries WHERE command_no = ?)`, no)
}
