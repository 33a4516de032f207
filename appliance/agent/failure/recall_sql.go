package failure

import (
	"signalbox/appliance/agent/task/ingest"
	"signalbox/store"
)

const (
	sqlRemoveFailure = `DELETE FROM failures WHERE failure_group_no = ? AND occurred_at = ? AND event_no = ?`
	// An ignored group stays, because it is a decision about future failures.
	sqlRemoveEmptied = `DELETE FROM failure_groups WHERE failure_group_no = ? AND failures = 1 AND state <> 'ignored'`
	sqlUncount       = `UPDATE failure_groups SET failures = failures - 1,
last_seen_at = coalesce((SELECT max(occurred_at) FROM failures WHERE failure_group_no = ?1), last_seen_at) WHERE failure_group_no = ?1`
	sqlNewestFailure = `SELECT event_no FROM failures WHERE failure_group_no = ? ORDER BY occurred_at DESC, event_no DESC LIMIT 1`
)

// removeFailure takes a failure out of its group, and returns the event of the newest one that is left; 0 without one.
func removeFailure(tx *store.Tx, groupNo int64, f *ingest.FailedTask) (newest int64, err error) {
	if err := tx.Do(sqlRemoveFailure, groupNo, f.OccurredAt, f.EventNo); err != nil {
		return 0, err
	}
	if res, err := tx.Exec(sqlRemoveEmptied, groupNo); err != nil || res.RowsAffected() == 1 {
		return 0, err
	}
	if err := tx.Do(sqlUncount, groupNo); err != nil {
		return 0, err
	}
	err = tx.QueryRow(sqlNewestFailure, groupNo).Scan(&newest)
	return newest, store.NoRowIsZero(err)
}

func setSample(tx *store.Tx, groupNo int64, s Sample) error {
	return tx.Do(`UPDATE failure_groups SET sample_task_id = ?, sample_exception = ?, sample_traceback = ? WHERE failure_group_no = ?`,
		s.TaskID, s.Exception, store.OrNull(s.Traceback), groupNo)
}
