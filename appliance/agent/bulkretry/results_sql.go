package bulkretry

import "signalbox/store"

// A job that keeps its id is still failed from before until its finished_at changes.
const sqlResults = `SELECT count(*) FILTER (WHERE n.state = 'success'),
	count(*) FILTER (WHERE n.state = 'failure' AND (n.task_id <> r.task_id OR n.finished_at IS NOT r.finished_at))
	FROM bulk_retry_tasks r CROSS JOIN task_retries x ON x.project_no = ?2 AND x.engine = ?3 AND x.task_id = r.task_id AND x.command_no = r.command_no
	CROSS JOIN tasks n ON n.project_no = ?2 AND n.engine = ?3 AND n.task_id = coalesce(x.new_task_id, x.task_id)
	WHERE r.bulk_retry_no = ?1 AND r.status = 'completed'`

// readResults finds out what has become of the tasks that were queued again.
func (b *BulkRetry) readResults(tx store.Reader) error {
	return tx.QueryRow(sqlResults, b.No, b.ProjectNo, b.Engine).Scan(&b.Succeeded, &b.FailedAgain)
}
