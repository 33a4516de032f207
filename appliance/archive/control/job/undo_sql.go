package job

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectUndoJob finds the undo of a job, as jobsql.Undone does; uuid.Nil if there is none.
func selectUndoJob(tx store.Reader, jobNo int64) (id uuid.UUID, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT u.id FROM archive_jobs j JOIN archive_jobs u ON u.job_no = j.undo_job_no
		WHERE j.job_no = ? AND u.`+jobsql.OpenOrCompleted, jobNo).Scan(&id))
	return id, err
}

// selectRefreshesSince lists a refresh and the later ones of the same copy that are not undone, oldest first.
func selectRefreshesSince(tx store.Reader, first *Job, resourceID string) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT j.id FROM archive_jobs j
		WHERE j.job_no >= ?1 AND j.target_daemon_no = ?2 AND j.`+jobsql.Completed+`
		AND j.request -> 'refresh' IS NOT NULL AND j.request -> 'mend' IS NULL AND NOT `+jobsql.Undone+`
		AND (j.job_no = ?1 OR EXISTS (SELECT 1 FROM archive_reservations v
			WHERE v.job_no = j.job_no AND v.daemon_no = ?2 AND v.kind = 'resource' AND v.name = ?3))
		ORDER BY j.job_no`, first.No, first.TargetNo, resourceID)
}

func setUndoJob(tx *store.Tx, refreshes []uuid.UUID, undoNo int64) error {
	for _, id := range refreshes {
		if err := tx.Do(`UPDATE archive_jobs SET undo_job_no = ? WHERE id = ?`, undoNo, id); err != nil {
			return err
		}
	}
	return nil
}
