package batch

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Failure is an item that has failed or cannot start. It lets an alert about a batch or a policy yield to that of its cause.
type Failure struct {
	Operation          pb.JobOperation
	SourceNo, TargetNo int64
	HasJob             bool      // it is its job that failed
	At                 time.Time // zero: it has not ended
}

// selectFailures returns the earliest of each kind among a batch's failed items.
func selectFailures(tx store.Reader, batchNo int64) ([]Failure, error) {
	return store.All(tx, func(row *store.Row) (f Failure, err error) {
		err = row.Scan(&f.Operation, &f.SourceNo, &f.TargetNo, &f.HasJob, &f.At)
		return f, err
	}, `SELECT operation, source_daemon_no, target_daemon_no, job_no IS NOT NULL, min(ended_at) FROM archive_batch_items
		WHERE batch_no = ? AND state = 'failed' GROUP BY 1, 2, 3, 4`, batchNo)
}
