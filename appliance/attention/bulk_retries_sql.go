package attention

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

type endedBulkRetry struct {
	id      uuid.UUID
	total   int64
	endedAt time.Time
}

// selectBulkRetriesWithFailures looks at the project's newest hundred. An unconfirmed retry may have run, so it is no failure here.
func selectBulkRetriesWithFailures(tx store.Reader, projectNo int64, since time.Time) ([]endedBulkRetry, error) {
	return store.All(tx, func(row *store.Row) (b endedBulkRetry, err error) {
		err = row.Scan(&b.id, &b.total, &b.endedAt)
		return b, err
	}, `SELECT c.id, b.total, b.ended_at FROM (SELECT command_no, total, ended_at, failed, unconfirmed FROM bulk_retries
		WHERE project_no = ? ORDER BY bulk_retry_no DESC LIMIT 100) b CROSS JOIN commands c USING (command_no)
		WHERE b.ended_at >= ? AND b.failed > b.unconfirmed`, projectNo, since)
}

// leftByBulkRetry counts the tasks whose retry has failed and that no other has queued since. Name and error are of the first.
type leftByBulkRetry struct {
	tasks     int64
	name, why string
}

// selectLeftByBulkRetry finds no row once the bulk retry is pruned.
func selectLeftByBulkRetry(tx store.Reader, projectNo int64, id uuid.UUID) (left leftByBulkRetry, err error) {
	var first *int64 // beside a single min(), SQLite takes bare columns from that row
	err = tx.QueryRow(`SELECT count(t.position), min(t.position), coalesce(t.task_name, ''), coalesce(t.error, '')
		FROM commands c CROSS JOIN bulk_retries b USING (command_no)
		LEFT JOIN bulk_retry_tasks t ON t.bulk_retry_no = b.bulk_retry_no AND t.status = 'failed' AND NOT EXISTS (
			SELECT 1 FROM task_retries x WHERE x.project_no = ?1 AND x.engine = b.engine AND x.task_id = t.task_id
			AND x.command_no >= t.command_no AND x.state IN ('retried', 'unconfirmed'))
		WHERE c.id = ?2 GROUP BY b.bulk_retry_no`, projectNo, id).Scan(&left.tasks, &first, &left.name, &left.why)
	return left, err
}
