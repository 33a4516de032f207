package task

import (
	"database/sql"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

var sqlFindTasks = store.NewMany(`SELECT column1, task_no, name, state, priority, priority_reported, received_at, started_at,
finished_at, retry_count, coalesce(queue, ''), coalesce(worker_name, ''), history FROM (SELECT ? AS project) CROSS JOIN (`, 3,
	`) CROSS JOIN tasks ON project_no = project AND engine = column2 AND task_id = column3`)

// findTasks reads what the projection needs, and calls found with the place of each key that has a task.
func findTasks(tx store.Reader, projectNo int64, keys []taskKey, found func(int, Head)) error {
	place := int64(-1)
	return store.QueryMany(tx, sqlFindTasks, []any{projectNo}, keys, func(args []any, key taskKey) []any {
		place++
		return append(args, place, key.engine, key.id)
	}, func(row *store.Row) error {
		var i int
		var h Head
		var received, started, finished sql.NullInt64
		if err := row.Scan(&i, &h.No, &h.Name, &h.State, &h.Priority, &h.PriorityReported, &received, &started, &finished, &h.RetryCount,
			&h.Queue, &h.Worker, &h.History); err != nil {
			return err
		}
		h.ReceivedAt, h.StartedAt, h.FinishedAt = optionalTime(received), optionalTime(started), optionalTime(finished)
		found(i, h)
		return nil
	})
}

// findTask is findTasks for one; the zero Head when there is no such task.
func findTask(tx store.Reader, projectNo int64, engine, taskID string) (h Head, err error) {
	err = findTasks(tx, projectNo, []taskKey{{engine, taskID}}, func(_ int, found Head) { h = found })
	return h, err
}

// nextTaskNo is the number that the next new task gets: one more than any before, deleted ones included.
func nextTaskNo(tx store.Reader) (int64, error) {
	n, err := querySequence(tx, "tasks")
	return n + 1, err
}

// taskColumn is one group of updateTask. Values that an event may leave out keep what is stored: the projection works on
// a Head, which does not have them.
type taskColumn struct {
	field Fields
	set   string
	args  func(t *Task, args []any) []any
}

var taskColumns = []taskColumn{
	{FieldState, "state = ?", func(t *Task, a []any) []any { return append(a, t.State) }},
	{FieldReceived, `received_at = ?, args = coalesce(?, args, ?), kwargs = coalesce(?, kwargs, ?), tags = coalesce(?, tags),
queue = coalesce(?, queue), name = ?, parent_task_id = coalesce(?, parent_task_id), root_task_id = coalesce(?, root_task_id),
eta = coalesce(?, eta), expires_at = coalesce(?, expires_at), sealed = iif(?, ?, sealed)`,
		func(t *Task, a []any) []any {
			return append(a, store.TimeOrNull(t.ReceivedAt), taskJSON(t.Args), taskJSON(t.printedArgs), taskJSON(t.Kwargs),
				taskJSON(t.printedKwargs), taskJSON(t.Tags), t.Queue, t.Name,
				t.ParentTaskID, t.RootTaskID, store.TimeOrNull(t.ETA), store.TimeOrNull(t.ExpiresAt),
				t.Args != nil || t.Kwargs != nil, store.BytesOrNull(t.Sealed))
		}},
	{FieldStarted, "started_at = ?, worker_name = coalesce(?, worker_name)",
		func(t *Task, a []any) []any { return append(a, store.TimeOrNull(t.StartedAt), t.WorkerName) }},
	{FieldFinished, "finished_at = ?", func(t *Task, a []any) []any { return append(a, store.TimeOrNull(t.FinishedAt)) }},
	{FieldOutcome, "result = ?, runtime_ms = ?",
		func(t *Task, a []any) []any { return append(a, taskJSON(t.Result), t.RuntimeMS) }},
	{FieldException, "exception = ?, traceback = ?",
		func(t *Task, a []any) []any { return append(a, t.Exception, t.Traceback) }},
	{FieldRetry, "retry_count = ?", func(t *Task, a []any) []any { return append(a, t.RetryCount) }},
	{FieldPriority, "priority = ?, priority_reported = ?",
		func(t *Task, a []any) []any { return append(a, t.Priority, t.PriorityReported) }},
	{FieldHistory, "history = ?", func(t *Task, a []any) []any { return append(a, t.history) }},
}

// taskUpdates holds the statement of every combination of groups, without and with a guard; the texts must be few and
// constant, for each is prepared once.
var taskUpdates = sync.OnceValue(func() [2][]string {
	var texts [2][]string
	for mask := range 1 << len(taskColumns) {
		var b strings.Builder
		b.WriteString("UPDATE tasks SET ")
		for _, c := range taskColumns {
			if Fields(mask)&c.field != 0 {
				b.WriteString(c.set + ", ")
			}
		}
		b.WriteString("updated_at = ? WHERE task_no = ?")
		texts[0] = append(texts[0], b.String())
		b.WriteString(" AND state = ? AND history IS ? AND started_at IS ? AND finished_at IS ? AND retry_count = ?")
		texts[1] = append(texts[1], b.String())
	}
	return texts
})

// updateTask writes the groups of columns named by set. With a guard it does so only while state, history, times and retry count of the row
// are those of the guard, and reports whether they were.
func updateTask(tx *store.Tx, t *Task, set Fields, guard *Head) (bool, error) {
	args := make([]any, 0, 24)
	for _, c := range taskColumns {
		if set&c.field != 0 {
			args = c.args(t, args)
		}
	}
	args = append(args, t.UpdatedAt.UnixMicro(), t.No)
	text := taskUpdates()[0][set]
	if guard != nil {
		text = taskUpdates()[1][set]
		args = append(args, guard.State, store.BytesOrNull(guard.History), store.TimeOrNull(guard.StartedAt), store.TimeOrNull(guard.FinishedAt), guard.RetryCount)
	}
	res, err := tx.Exec(text, args...)
	return res.RowsAffected() == 1, err
}

const sqlRelinkEvents = `UPDATE events SET task_no = ? WHERE task_no = ?`

// relinkEvents gives the events of one task number another.
func relinkEvents(tx *store.Tx, from, to int64) error {
	if _, err := tx.Exec(sqlRelinkEvents, to, from); err != nil {
		return err
	}
	return relinkPacked(tx, from, to)
}

const sqlTaskSelect = `SELECT t.task_no, t.id, p.id, t.engine, t.task_id, t.name, t.queue, t.state, t.priority, t.priority_reported,
t.args, t.kwargs, t.sealed, t.result, t.exception, t.traceback, t.retry_count, t.eta, t.received_at, t.started_at, t.finished_at, t.runtime_ms,
t.worker_name, t.parent_task_id, t.root_task_id, t.tags, t.created_at, t.updated_at, ` + sqlRunning + `, ` + SQLIsExpired + `,
` + sqlException + `, ` + sqlRuntime + `, ` + sqlSettled + `
FROM tasks t CROSS JOIN projects p ON p.project_no = t.project_no`

// MatchTasks adds the conditions of a filter.
func MatchTasks(q *store.Where, projectNo int64, f Filter) {
	q.And("t.project_no = ?", projectNo)
	matchColumns(q, f)
}

func matchColumns(q *store.Where, f Filter) {
	switch f.State {
	case Failure:
		q.And("t.state = 'failure'") // as a literal it may use the index of failures
	case Lost, Orphaned, AllLost:
		q.And("+" + sqlMissingAs[f.State]) // the plus keeps the planner on the index that gives the order
	case NotLost:
		q.Equal("t.state", Started)
		q.And("(" + sqlJudged + ") IS NOT TRUE")
	case MayNotHaveRun:
		q.Equal("t.state", Unknown)
		q.And("+" + sqlLacksStart)
	default:
		q.Equal("t.state", f.State)
	}
	if f.ID != uuid.Nil {
		q.And("t.id = ?", f.ID)
	}
	if f.Failure != uuid.Nil {
		q.And(`t.state = 'failure' AND EXISTS (SELECT 1 FROM events e CROSS JOIN failures f ON f.occurred_at = e.occurred_at
AND f.event_no = e.event_no AND f.failure_group_no = `+sqlGroupNo+` WHERE e.task_no = t.task_no)`, f.Failure)
	}
	if f.BulkRetry != uuid.Nil {
		q.And(`t.id IN (`+sqlOfBulkRetry+`)`, f.BulkRetry)
	}
	q.Equal("t.priority", f.Priority)
	q.Equal("t.name", f.Name)
	q.Equal("t.queue", f.Queue)
	q.Equal("t.worker_name", f.Worker)
	if f.Search != "" {
		matchNameOrID(q, f.Search)
	}
	if f.Containing != "" {
		var conds []string
		var likes []any
		for _, text := range jsonSpellings(f.Containing) {
			like := "%" + likeEscaper.Replace(text) + "%"
			conds, likes = append(conds, sqlContaining), append(likes, like, like, like)
		}
		for _, text := range compactSpellings(f.Containing) {
			loose, like := anyPunctuation(text), "%"+likeEscaper.Replace(text)+"%"
			conds, likes = append(conds, sqlContainingCompact), append(likes, loose, like, loose, like, loose, like)
		}
		q.And(`(`+strings.Join(conds, " OR ")+`)`, likes...)
	}
	at := "t.created_at"
	if IsOwnTime(f.Time) {
		at = SQLActiveAt
	}
	if f.Time == TimeFinished {
		q.And("+t.state IN ('success', 'failure')")
	}
	if !f.Since.IsZero() {
		q.And(at+" >= ?", f.Since.UnixMicro())
	}
	if !f.Until.IsZero() {
		q.And(at+" < ?", f.Until.UnixMicro())
	}
}

// SQLActiveAt is when the task t ended, else started, else was received, else was first seen.
const SQLActiveAt = `coalesce(t.finished_at, t.started_at, t.received_at, t.created_at)`

const sqlContaining = `t.args LIKE ? ESCAPE '\' OR t.kwargs LIKE ? ESCAPE '\' OR t.result LIKE ? ESCAPE '\'`

// sqlContainingCompact parses only the JSON that passes a cheaper test.
const sqlContainingCompact = `CASE WHEN t.args LIKE ? AND json_valid(t.args) THEN json(t.args) LIKE ? ESCAPE '\' END
OR CASE WHEN t.kwargs LIKE ? AND json_valid(t.kwargs) THEN json(t.kwargs) LIKE ? ESCAPE '\' END
OR CASE WHEN t.result LIKE ? AND json_valid(t.result) THEN json(t.result) LIKE ? ESCAPE '\' END`

var likeEscaper = strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`)

// Select finds a task by its identity; NotFound when there is none.
func Select(tx store.Reader, projectNo int64, engine, taskID string) (Task, error) {
	return scanTask(tx.QueryRow(sqlTaskSelect+` WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`, projectNo, engine,
		taskID))
}

// tasksOfRoot returns the tasks whose root is rootID, and the root itself, in order of arrival.
func tasksOfRoot(tx store.Reader, projectNo int64, engine, rootID string, limit int) ([]Node, error) {
	const text = `SELECT task_id, name, state, parent_task_id, root_task_id, received_at, started_at, finished_at, runtime_ms FROM (
SELECT * FROM tasks WHERE project_no = ?1 AND root_task_id = ?3 AND root_task_id IS NOT NULL AND engine = ?2
UNION SELECT * FROM tasks WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3) ORDER BY task_no LIMIT ?4`
	return store.All(tx, func(row *store.Row) (n Node, err error) {
		var received, started, finished sql.NullInt64
		err = row.Scan(&n.TaskID, &n.Name, &n.State, &n.ParentTaskID, &n.RootTaskID, &received, &started, &finished, &n.RuntimeMS)
		n.ReceivedAt, n.StartedAt, n.FinishedAt = optionalTime(received), optionalTime(started), optionalTime(finished)
		return n, err
	}, text, projectNo, engine, rootID, limit)
}

const sqlPruneTasksScan = `SELECT t.task_no, t.id, t.updated_at,
EXISTS (SELECT 1 FROM events e WHERE e.task_no = t.task_no) OR EXISTS (SELECT 1 FROM event_block_tasks b WHERE b.task_no = t.task_no)
FROM tasks t WHERE t.project_no = ? AND t.id > ? AND t.id < ? ORDER BY t.id LIMIT ?`

const sqlDeleteTaskNo = `DELETE FROM tasks WHERE task_no = ?`

// pruneTasks looks at the scan next tasks in (after, before), oldest first, and removes those that were not changed
// since the cutoff and have no events left. next is the last one looked at, the nil UUID at the end.
func pruneTasks(tx *store.Tx, projectNo int64, cutoff time.Time, after, before uuid.UUID, scan int) (removed int, next uuid.UUID, err error) {
	var gone []int64
	seen := 0
	err = store.Each(tx, func(row *store.Row) error {
		var no int64
		var updated time.Time
		var events bool
		if err := row.Scan(&no, &next, &updated, &events); err != nil {
			return err
		}
		if seen++; !events && updated.Before(cutoff) {
			gone = append(gone, no)
		}
		return nil
	}, sqlPruneTasksScan, projectNo, after, before, scan)
	if err != nil {
		return 0, next, err
	}
	for _, no := range gone {
		if _, err := tx.Exec(sqlDeleteTaskNo, no); err != nil {
			return 0, next, err
		}
	}
	if seen < scan {
		next = uuid.Nil
	}
	return len(gone), next, nil
}

func scanTask(row *store.Row) (t Task, err error) {
	var eta, received, started, finished sql.NullInt64
	var class, message string
	err = row.Scan(&t.No, &t.ID, &t.ProjectID, &t.Engine, &t.TaskID, &t.Name, &t.Queue, &t.State, &t.Priority, &t.PriorityReported, &t.Args,
		&t.Kwargs, &t.Sealed, &t.Result, &t.Exception, &t.Traceback, &t.RetryCount, &eta, &received, &started, &finished, &t.RuntimeMS,
		&t.WorkerName, &t.ParentTaskID, &t.RootTaskID, &t.Tags, &t.CreatedAt, &t.UpdatedAt, &t.LostAt, &t.LostReason, &t.Orphaned,
		&t.WorkerOffline, &t.Expired, &class, &message, &t.ElapsedMS, &t.Settled)
	t.Error = Headline(WithMessage(class, message))
	t.ETA, t.ReceivedAt, t.StartedAt, t.FinishedAt = optionalTime(eta), optionalTime(received), optionalTime(started),
		optionalTime(finished)
	return t, err
}

// optionalTime is a nullable column of microseconds as a pointer.
func optionalTime(n sql.NullInt64) *time.Time {
	if !n.Valid {
		return nil
	}
	t := time.UnixMicro(n.Int64).UTC()
	return &t
}

// taskJSON binds optional JSON: columns of STRICT tables take text, not blobs.
func taskJSON(b []byte) any {
	if b == nil {
		return nil
	}
	return string(b)
}

// Engines lists the engines that a project's tasks run on. It steps from one engine to the next through the index of
// task identities.
func Engines(tx store.Reader, projectNo int64) ([]string, error) {
	var out []string
	for last := ""; ; {
		var engine string
		err := store.NoRowIsZero(tx.QueryRow(`SELECT engine FROM tasks WHERE project_no = ? AND engine > ? ORDER BY engine LIMIT 1`,
			projectNo, last).Scan(&engine))
		if err != nil || engine == "" {
			return out, err
		}
		out, last = append(out, engine), engine
	}
}

// taskRefOf finds a task by its engine's id; the zero value when there is none.
func taskRefOf(tx store.Reader, projectNo int64, engine, taskID string) (Ref, error) {
	return taskRef(tx, `engine = ? AND task_id = ?`, projectNo, engine, taskID)
}

// taskRefByID finds a task by the id of its record; the zero value when there is none.
func taskRefByID(tx store.Reader, projectNo int64, id uuid.UUID) (Ref, error) {
	return taskRef(tx, `id = ?`, projectNo, id)
}

func taskRef(tx store.Reader, where string, args ...any) (t Ref, err error) {
	err = tx.QueryRow(`SELECT id, engine, task_id FROM tasks WHERE project_no = ? AND `+where, args...).Scan(&t.ID, &t.Engine, &t.TaskID)
	return t, store.NoRowIsZero(err)
}
