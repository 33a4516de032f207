package batch

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// Failure is a failed item. It lets an alert about a batch yield to that of its cause.
type Failure struct {
	SourceNo, TargetNo int64
	Job                uuid.NullUUID // not valid: it could not start
	At                 time.Time
}

// selectFailures returns the latest first.
func selectFailures(tx store.Reader, batch uuid.UUID) ([]Failure, error) {
	return store.All(tx, func(row *store.Row) (f Failure, err error) {
		err = row.Scan(&f.SourceNo, &f.TargetNo, &f.Job, &f.At)
		return f, err
	}, `SELECT i.source_daemon_no, i.target_daemon_no, j.id, coalesce(j.ended_at, i.ended_at) AS at
		FROM archive_batches b CROSS JOIN archive_batch_items i USING (batch_no) LEFT JOIN archive_jobs j USING (job_no)
		WHERE b.id = ? AND i.state = 'failed' ORDER BY at DESC`, batch)
}
