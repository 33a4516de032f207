package bulkretry

import (
	"crypto/sha256"
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// bulkTasksQuery adds the conditions of a bulk retry's filter, apart from its words and the ids of tasks.
func bulkTasksQuery(projectNo int64, f Filter) store.Where {
	q := store.Where{}
	task.MatchTasks(&q, projectNo, f.ofTasks())
	if !f.UpdatedBefore.IsZero() {
		q.And("t.updated_at < ?", f.UpdatedBefore)
	}
	q.Equal("t.engine", f.Engine)
	return q
}

const sqlBulkTask = `SELECT t.id, t.engine, t.task_id, t.name, coalesce(t.queue, ''), t.state, t.created_at, ` + task.SQLActiveAt + `,
t.finished_at, ` + retry.SQLTerms + `, ` + retry.SQLStatus + ` FROM tasks t`

func bulkCandidateQuery(projectNo int64, f Filter, id uuid.UUID) (string, []any) {
	q := bulkTasksQuery(projectNo, f)
	q.And("t.id = ?", id)
	return q.Text(sqlBulkTask), q.Args
}

const sqlBulkNamed = sqlBulkTask + ` WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`

// bulkRetryCandidates reads those of a search's hits that pass bulkTasksQuery.
func bulkRetryCandidates(tx store.Reader, projectNo int64, f Filter, ids []uuid.UUID) (list []Task, err error) {
	for _, id := range ids {
		text, args := bulkCandidateQuery(projectNo, f, id)
		found, err := store.All(tx, scanTask, text, args...)
		if err != nil {
			return nil, err
		}
		list = append(list, found...)
	}
	return list, nil
}

// TaskNamed finds the tasks with an id of an engine.
func TaskNamed(tx store.Reader, projectNo int64, engine, taskID string) (t Task, found bool, err error) {
	t, err = scanTask(tx.QueryRow(sqlBulkNamed, projectNo, engine, taskID))
	return t, err == nil, store.NoRowIsZero(err)
}

// workKey is a digest of a task's name and arguments; zero if those are not known.
type workKey [sha256.Size]byte

func selectWorkKey(tx store.Reader, id uuid.UUID) (key workKey, err error) {
	var work []byte
	found, err := store.Found(tx.QueryRow(`SELECT json_array(engine, name, args, kwargs) FROM tasks WHERE id = ? AND args IS NOT NULL`, id).Scan(&work))
	if !found {
		return key, err
	}
	return sha256.Sum256(work), nil
}

// bulkRetryMatches reports whether a task passes the filter.
func bulkRetryMatches(tx store.Reader, projectNo int64, f Filter, id uuid.UUID) (matches bool, err error) {
	q := bulkTasksQuery(projectNo, f)
	q.And("t.id = ?", id)
	err = tx.QueryRow(q.Text(`SELECT count(*) FROM tasks t`), q.Args...).Scan(&matches)
	if err != nil || !matches {
		return false, err
	}
	return records.HasWords(tx, projectNo, id, f.Words)
}

// WitnessOf finds the agent that last told of a task; the nil UUID when all that did are revoked.
func WitnessOf(tx store.Reader, projectNo int64, engine, taskID string) (id uuid.UUID, err error) {
	last, err := task.Witness(tx, projectNo, engine, taskID)
	return last.AgentID, err
}

func scanTask(row *store.Row) (t Task, err error) {
	var finished time.Time
	columns := t.Terms.Columns(&t.ID, &t.Engine, &t.TaskID, &t.Name, &t.Queue, &t.State, &t.CreatedAt, &t.activeAt, &finished)
	err = row.Scan(t.Retries.Columns(columns...)...)
	t.FinishedAt = store.TimeOrNil(finished)
	return t, err
}

const sqlBulkRetry = `SELECT b.bulk_retry_no, coalesce(b.command_no, 0), b.project_no, coalesce(b.agent_no, 0), a.id, b.engine, b.filter,
	b.request, b.total, b.completed, b.failed, b.timed_out, b.refused, b.cancelled, b.is_open, coalesce(b.wait_reason, ''), b.created_at,
	b.ended_at, (SELECT count(*) FROM bulk_retry_tasks t WHERE t.bulk_retry_no = b.bulk_retry_no AND ` + command.OpenBulkTasks + `
	AND t.status = 'issued'), b.paused_at, b.recorded_arguments, b.unconfirmed
	FROM bulk_retries b LEFT JOIN agents a ON a.agent_no = b.agent_no`

func scanBulkRetry(row *store.Row) (b BulkRetry, err error) {
	var ended, paused time.Time
	var filter string
	err = row.Scan(&b.No, &b.CommandNo, &b.ProjectNo, &b.AgentNo, &b.AgentID, &b.Engine, &filter, &b.Request, &b.Total, &b.Completed, &b.Failed,
		&b.TimedOut, &b.Refused, &b.Cancelled, &b.IsOpen, &b.WaitReason, &b.CreatedAt, &ended, &b.InFlight, &paused, &b.RecordedArguments,
		&b.Unconfirmed)
	b.Filter, b.EndedAt, b.PausedAt = json.RawMessage(filter), store.TimeOrNil(ended), store.TimeOrNil(paused)
	return b, err
}

// bulkRetryByNo finds a bulk retry by its number.
func bulkRetryByNo(tx store.Reader, no int64) (BulkRetry, error) {
	return scanBulkRetry(tx.QueryRow(sqlBulkRetry+` WHERE b.bulk_retry_no = ?`, no))
}

// bulkRetryOf finds the bulk retry of a parent command.
func bulkRetryOf(tx store.Reader, commandNo int64) (BulkRetry, error) {
	return scanBulkRetry(tx.QueryRow(sqlBulkRetry+` WHERE b.command_no = ?`, commandNo))
}

const (
	sqlBulkRetriesOpen   = `SELECT bulk_retry_no, project_no FROM bulk_retries b WHERE is_open = 1 AND bulk_retry_no > ? ORDER BY bulk_retry_no LIMIT ?`
	sqlBulkRetriesStaged = `SELECT bulk_retry_no FROM bulk_retries WHERE command_no IS NULL ORDER BY bulk_retry_no LIMIT ?`
	sqlBulkRetryCounts   = `SELECT count(*), coalesce(sum(total - completed - failed - timed_out - refused - cancelled), 0)
		FROM bulk_retries WHERE is_open = 1`
)

// bulkRetriesOpen lists open bulk retries above a number, by number.
func bulkRetriesOpen(tx store.Reader, above int64, limit int) ([]Open, error) {
	return store.All(tx, func(row *store.Row) (o Open, err error) {
		err = row.Scan(&o.No, &o.ProjectNo)
		return o, err
	}, sqlBulkRetriesOpen, above, limit)
}

// bulkRetriesStaged lists the bulk retries whose tasks were still being written.
func bulkRetriesStaged(tx store.Reader, limit int) ([]int64, error) {
	return store.Column[int64](tx, sqlBulkRetriesStaged, limit)
}

// bulkListQuery is the statement of listBulkRetries; its arguments are project, id of the parent that a cursor names, limit.
func bulkListQuery(open, after bool) string {
	text := sqlBulkRetry + ` WHERE b.project_no = ? AND b.command_no IS NOT NULL`
	if open {
		text += ` AND b.is_open = 1`
	}
	if after {
		text += ` AND b.bulk_retry_no < coalesce((SELECT x.bulk_retry_no FROM bulk_retries x JOIN commands c ON c.command_no = x.command_no
			WHERE c.id = ?), 0)`
	}
	return text + ` ORDER BY b.bulk_retry_no DESC LIMIT ?`
}

// listBulkRetries returns a page of a project's bulk retries, newest first. The page's cursor holds the id of a parent.
func listBulkRetries(tx store.Reader, projectNo int64, open bool, page agent.Page) ([]BulkRetry, error) {
	args := []any{projectNo}
	if !page.After.IsZero() {
		args = append(args, page.After.ID)
	}
	return store.List(tx, scanBulkRetry, bulkListQuery(open, !page.After.IsZero()), append(args, page.Limit)...)
}

const sqlBulkRow = `SELECT t.bulk_retry_no, t.position, t.task_id, t.task_name, coalesce(t.command_no, 0), c.id, a.id, t.status,
	t.is_late, t.error, c.issued_at, c.completed_at, t.lacks_arguments, x.state IS 'unconfirmed', ` + retry.SQLNewTask + `
	FROM bulk_retry_tasks t LEFT JOIN commands c ON c.command_no = t.command_no
	LEFT JOIN task_retries x ON x.command_no = t.command_no AND ` + retry.SQLNamedRetry + `
	LEFT JOIN agents a ON a.agent_no = c.agent_no`

func scanBulkRow(row *store.Row) (t TaskRow, err error) {
	var issued, ended time.Time
	err = row.Scan(&t.BulkRetryNo, &t.Position, &t.TaskID, &t.TaskName, &t.CommandNo, &t.CommandID, &t.AgentID, &t.Status, &t.Late, &t.Error,
		&issued, &ended, &t.LacksArguments, &t.Unconfirmed, &t.NewTaskID, &t.NewTaskState)
	t.IssuedAt, t.EndedAt = store.TimeOrNil(issued), store.TimeOrNil(ended)
	return t, err
}

const sqlBulkTaskOf = sqlBulkRow + ` WHERE t.command_no = ?`

// bulkRowsQuery is the statement of bulkRetryTasks.
func bulkRowsQuery(status TaskStatus) string {
	text := sqlBulkRow + ` WHERE t.bulk_retry_no = ? AND t.position > ?`
	switch status {
	case "":
	case Waiting, Issued:
		text += ` AND t.` + command.OpenBulkTasks + ` AND t.status = ?`
	default:
		text += ` AND t.status = ?`
	}
	return text + ` ORDER BY t.position LIMIT ?`
}

// bulkRetryTasks lists the tasks of a bulk retry after a position; "" is every status.
func bulkRetryTasks(tx store.Reader, no int64, status TaskStatus, after, limit int) ([]TaskRow, error) {
	args := []any{no, after}
	if status != "" {
		args = append(args, string(status))
	}
	return store.All(tx, scanBulkRow, bulkRowsQuery(status), append(args, limit)...)
}

func bulkRetryTaskIDs(tx store.Reader, no int64) ([]string, error) {
	return store.Column[string](tx, `SELECT task_id FROM bulk_retry_tasks WHERE bulk_retry_no = ? ORDER BY position`, no)
}

// bulkRetryTaskOf finds the task whose newest child a command is.
func bulkRetryTaskOf(tx store.Reader, commandNo int64) (TaskRow, error) {
	return scanBulkRow(tx.QueryRow(sqlBulkTaskOf, commandNo))
}

// bulkRetryCounts counts what is open over all projects: bulk retries, and tasks that they have still to do with.
func bulkRetryCounts(tx store.Reader) (n OpenCounts, err error) {
	err = tx.QueryRow(sqlBulkRetryCounts).Scan(&n.BulkRetries, &n.Tasks)
	return n, err
}

// insertBulkRetry stores a bulk retry and returns its number. Nobody sees it before openBulkRetry gives it its parent.
func insertBulkRetry(tx *store.Tx, b BulkRetry) (int64, error) {
	res, err := tx.Exec(`INSERT INTO bulk_retries (project_no, agent_no, engine, filter, request, total, is_open, created_at, recorded_arguments)
		VALUES (?, ?, ?, ?, ?, ?, 0, ?, ?)`, b.ProjectNo, store.OrNull(b.AgentNo), b.Engine, string(b.Filter), b.Request, b.Total, tx.Now(),
		b.RecordedArguments)
	return res.LastInsertID(), err
}

// insertBulkRetryTasks stores tasks of a bulk retry from a position on.
func insertBulkRetryTasks(tx *store.Tx, no int64, position int, tasks []Task) error {
	for i := range tasks {
		if err := tx.Do(`INSERT INTO bulk_retry_tasks (bulk_retry_no, position, task_id, task_name, finished_at, status)
			VALUES (?, ?, ?, ?, ?, 'waiting')`, no, position+i, tasks[i].TaskID, tasks[i].Name, store.TimeOrNull(tasks[i].FinishedAt)); err != nil {
			return err
		}
	}
	return nil
}

const sqlBulkTaken = `SELECT ` + retry.SQLStatus + ` FROM bulk_retry_tasks m JOIN bulk_retries o ON o.bulk_retry_no = m.bulk_retry_no
	CROSS JOIN tasks t ON t.project_no = o.project_no AND t.engine = o.engine AND t.task_id = m.task_id
	WHERE m.bulk_retry_no = ?`

// bulkRetryTaken counts the tasks of a bulk retry, not yet opened, that another one or a rule has taken since they were chosen.
func bulkRetryTaken(tx store.Reader, no int64) (n int, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var status retry.Status
		err := row.Scan(status.Columns()...)
		if status.Reserved() {
			n++
		}
		return err
	}, sqlBulkTaken, no)
	return n, err
}

// openBulkRetry gives a bulk retry its parent: now it is there.
func openBulkRetry(tx *store.Tx, no, commandNo int64) error {
	return tx.Do(`UPDATE bulk_retries SET command_no = ?, is_open = 1 WHERE bulk_retry_no = ?`, commandNo, no)
}

const (
	sqlBulkRemoveTasks = `DELETE FROM bulk_retry_tasks WHERE rowid IN (SELECT t.rowid FROM bulk_retry_tasks t
		JOIN bulk_retries b ON b.bulk_retry_no = t.bulk_retry_no WHERE t.bulk_retry_no = ? AND b.command_no IS NULL LIMIT ?)`
	sqlBulkCloseTasks = `UPDATE bulk_retry_tasks SET status = 'cancelled', error = ? WHERE bulk_retry_no = ? AND ` + command.OpenBulkTasks + `
		AND status = 'waiting'`
)

// removeBulkRetry removes a bulk retry that nobody has seen: at most limit of its tasks, and itself with the last of them.
// One that has its parent stays: who wrote it may not have heard that it was stored.
func removeBulkRetry(tx *store.Tx, no int64, limit int) (tasks int, err error) {
	res, err := tx.Exec(sqlBulkRemoveTasks, no, limit)
	if err != nil || res.RowsAffected() == int64(limit) {
		return limit, err
	}
	err = tx.Do(`DELETE FROM bulk_retries WHERE bulk_retry_no = ? AND command_no IS NULL`, no)
	return int(res.RowsAffected()), err
}

// updateBulkRetryTask stores what may change of a task.
func updateBulkRetryTask(tx *store.Tx, t TaskRow) error {
	return tx.Do(`UPDATE bulk_retry_tasks SET status = ?, command_no = ?, is_late = ?, error = ?, lacks_arguments = ?
		WHERE bulk_retry_no = ? AND position = ?`,
		string(t.Status), store.OrNull(t.CommandNo), t.Late, t.Error, t.LacksArguments, t.BulkRetryNo, t.Position)
}

// bulkCounters are the columns that count tasks by how they ended.
var bulkCounters = map[TaskStatus]string{Completed: "completed", Failed: "failed",
	TimedOut: "timed_out", Refused: "refused", Cancelled: "cancelled"}

// countBulkRetryTask counts a task that ended with the status.
func countBulkRetryTask(tx *store.Tx, no int64, status TaskStatus) error {
	column, ok := bulkCounters[status]
	if !ok {
		return nil
	}
	return tx.Do(`UPDATE bulk_retries SET `+column+` = `+column+` + 1 WHERE bulk_retry_no = ?`, no)
}

// countUnconfirmed counts a failed task that may have been retried all the same.
func countUnconfirmed(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE bulk_retries SET unconfirmed = unconfirmed + 1 WHERE bulk_retry_no = ?`, no)
}

// setBulkRetryWait stores why a bulk retry issues nothing; "": it does.
func setBulkRetryWait(tx *store.Tx, no int64, reason string) error {
	return tx.Do(`UPDATE bulk_retries SET wait_reason = ? WHERE bulk_retry_no = ? AND wait_reason IS NOT ?`,
		store.OrNull(reason), no, store.OrNull(reason))
}

// setBulkRetryPaused pauses a bulk retry as of a time; nil resumes it.
func setBulkRetryPaused(tx *store.Tx, no int64, at *time.Time) error {
	return tx.Do(`UPDATE bulk_retries SET paused_at = ?, wait_reason = NULL WHERE bulk_retry_no = ?`, store.TimeOrNull(at), no)
}

// touchBulkRetry moves the deadline of an open parent.
func touchBulkRetry(tx *store.Tx, commandNo int64, deadline time.Time) error {
	return tx.Do(`UPDATE commands SET timeout_at = ? WHERE command_no = ? AND `+command.OpenCommands, deadline, commandNo)
}

// closeBulkRetry ends a bulk retry; tasks that wait are cancelled with the reason.
func closeBulkRetry(tx *store.Tx, no int64, reason string) error {
	res, err := tx.Exec(sqlBulkCloseTasks, reason, no)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE bulk_retries SET cancelled = cancelled + ?, is_open = 0, ended_at = ?, wait_reason = NULL, paused_at = NULL
		WHERE bulk_retry_no = ? AND is_open = 1`, res.RowsAffected(), tx.Now(), no)
}
