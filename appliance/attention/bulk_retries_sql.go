package attention

import (
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

type endedBulkRetry struct {
	id      uuid.UUID
	total   int64
	endedAt time.Time
}

// selectBulkRetriesWithFailures looks at the project's newest hundred, newest first.
// An unconfirmed retry may have run, so it is no failure here.
func selectBulkRetriesWithFailures(tx store.Reader, projectNo int64, since time.Time) ([]endedBulkRetry, error) {
	return store.All(tx, func(row *store.Row) (b endedBulkRetry, err error) {
		err = row.Scan(&b.id, &b.total, &b.endedAt)
		return b, err
	}, `SELECT c.id, b.total, b.ended_at FROM (SELECT command_no, total, ended_at, failed, unconfirmed FROM bulk_retries
		WHERE project_no = ? ORDER BY bulk_retry_no DESC LIMIT 100) b CROSS JOIN commands c USING (command_no)
		WHERE b.ended_at >= ? AND b.failed > b.unconfirmed ORDER BY b.command_no DESC`, projectNo, since)
}

// leftByBulkRetry counts the tasks whose retry has failed and that no other has queued since. Name and error are of the first.
type leftByBulkRetry struct {
	tasks     int64
	name, why string
	ids       []string // with their engine
}

// selectLeftByBulkRetry finds no row once the bulk retry is pruned.
func selectLeftByBulkRetry(tx store.Reader, projectNo int64, id uuid.UUID) (left leftByBulkRetry, err error) {
	var ids string
	var first *int64 // beside a single min(), SQLite takes bare columns from that row
	err = tx.QueryRow(`SELECT count(t.position), min(t.position), coalesce(t.task_name, ''), coalesce(t.error, ''),
		coalesce(group_concat(b.engine || ':' || t.task_id, char(10)), '')
		FROM commands c CROSS JOIN bulk_retries b USING (command_no)
		LEFT JOIN bulk_retry_tasks t ON t.bulk_retry_no = b.bulk_retry_no AND t.status = 'failed' AND NOT EXISTS (
			SELECT 1 FROM task_retries x WHERE x.project_no = ?1 AND x.engine = b.engine AND x.task_id = t.task_id
			AND x.command_no >= t.command_no AND x.state IN ('retried', 'unconfirmed'))
			AND NOT EXISTS (SELECT 1 FROM tasks s WHERE s.project_no = ?1 AND s.engine = b.engine AND s.task_id = t.task_id AND s.settled_at)
		WHERE c.id = ?2 GROUP BY b.bulk_retry_no`, projectNo, id).Scan(&left.tasks, &first, &left.name, &left.why, &ids)
	left.ids = strings.Split(ids, "\n")
	return left, err
}

// failingBulkRetry counts the failures that a bulk retry has added to a failure group.
type failingBulkRetry struct{ failed, total int64 }

// sqlMadeBy is the parent of the bulk retry that made the task t, or that queued it again under its own id.
const sqlMadeBy = `coalesce((SELECT max(c.parent_no) FROM task_retries x INDEXED BY task_retries_by_new_task CROSS JOIN commands c USING (command_no)
WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = t.task_id),
(SELECT max(c.parent_no) FROM task_retries x CROSS JOIN commands c USING (command_no) WHERE t.engine <> 'celery'
AND x.project_no = t.project_no AND x.engine = t.engine AND x.task_id = t.task_id AND x.state = 'retried' AND x.task_finished_at < t.finished_at))`

// selectBulkRetryBehind returns zero unless one bulk retry explains all the failures of a group since it began.
func selectBulkRetryBehind(tx store.Reader, group uuid.UUID) (b failingBulkRetry, err error) {
	var groupNo, parentNo int64
	var began time.Time
	err = tx.QueryRow(`SELECT g.failure_group_no, b.command_no, b.total, b.created_at FROM failure_groups g
		CROSS JOIN tasks t ON t.project_no = g.project_no AND t.engine = g.engine AND t.task_id = g.sample_task_id
		CROSS JOIN bulk_retries b ON b.command_no = `+sqlMadeBy+` WHERE g.id = ?`, group).Scan(&groupNo, &parentNo, &b.total, &began)
	if err != nil {
		return failingBulkRetry{}, store.NoRowIsZero(err)
	}
	var others bool
	err = tx.QueryRow(`SELECT count(*), coalesce(max(`+sqlMadeBy+` IS NOT ?1), 0) FROM tasks t WHERE t.task_no IN (SELECT e.task_no
		FROM (SELECT event_no FROM failures WHERE failure_group_no = ?2 AND occurred_at >= ?3 ORDER BY occurred_at DESC LIMIT ?4) f
		CROSS JOIN events e USING (event_no))`, parentNo, groupNo, began, b.total+1).Scan(&b.failed, &others)
	if others {
		return failingBulkRetry{}, err
	}
	return b, err
}
