package task

import (
	"database/sql"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

var sqlFindTasks = store.NewMany(`SELECT column1, task_no, name, state, priority, priority_reported, received_at, started_at,
finished_at, retry_count, coalesce(queue, ''), coalesce(worker_name, ''), history FROM (SELECT ? AS project) CROSS JOIN (`, 3,
	`) CROSS JOIN tasks ON project_no = project AND engine = column2 AND task_id = column3`)

// FindAll reads what the projection needs, and calls found with the place of each key that has a task.
func FindAll(tx store.Reader, projectNo int64, keys []Key, found func(int, Head)) error {
	place := int64(-1)
	return store.QueryMany(tx, sqlFindTasks, []any{projectNo}, keys, func(args []any, key Key) []any {
		place++
		return append(args, place, key.Engine, key.ID)
	}, func(row *store.Row) error {
		var i int
		var h Head
		var received, started, finished sql.NullInt64
		if err := row.Scan(&i, &h.No, &h.Name, &h.State, &h.Priority, &h.PriorityReported, &received, &started, &finished, &h.RetryCount,
			&h.Queue, &h.Worker, &h.History); err != nil {
			return err
		}
		h.ReceivedAt, h.StartedAt, h.FinishedAt = OptionalTime(received), OptionalTime(started), OptionalTime(finished)
		found(i, h)
		return nil
	})
}

// Find is FindAll for one; the zero Head when there is no such task.
func Find(tx store.Reader, projectNo int64, engine, taskID string) (h Head, err error) {
	err = FindAll(tx, projectNo, []Key{{engine, taskID}}, func(_ int, found Head) { h = found })
	return h, err
}

// SQLTaskSelect reads the tasks t, for ScanTask.
const SQLTaskSelect = `SELECT t.task_no, t.id, p.id, t.engine, t.task_id, t.name, t.queue, t.state, t.priority, t.priority_reported,
t.args, t.kwargs, t.sealed, t.result, t.exception, t.traceback, t.retry_count, t.eta, t.received_at, t.started_at, t.finished_at, t.runtime_ms,
t.worker_name, t.parent_task_id, t.root_task_id, t.tags, t.created_at, t.updated_at, ` + SQLRunning + `, ` + SQLIsExpired + `,
` + SQLException + `, ` + SQLRuntime + `, ` + SQLSettled + `
FROM tasks t CROSS JOIN projects p ON p.project_no = t.project_no`

// MatchTasks adds the conditions of a filter.
func MatchTasks(q *store.Where, projectNo int64, f Filter) {
	q.And("t.project_no = ?", projectNo)
	MatchColumns(q, f)
}

// MatchColumns is MatchTasks without the project.
func MatchColumns(q *store.Where, f Filter) {
	switch f.State {
	case Failure:
		q.And("t.state = 'failure'") // as a literal it may use the index of failures
	case Lost, Orphaned, AllLost:
		q.And("+" + sqlMissingAs[f.State]) // the plus keeps the planner on the index that gives the order
	case NotLost:
		q.Equal("t.state", Started)
		q.And("(" + SQLJudged + ") IS NOT TRUE")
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
AND f.event_no = e.event_no AND f.failure_group_no = `+SQLGroupNo+` WHERE e.task_no = t.task_no)`, f.Failure)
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
		for _, text := range JsonSpellings(f.Containing) {
			like := "%" + likeEscaper.Replace(text) + "%"
			conds, likes = append(conds, sqlContaining), append(likes, like, like, like)
		}
		for _, text := range CompactSpellings(f.Containing) {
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
	return ScanTask(tx.QueryRow(SQLTaskSelect+` WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`, projectNo, engine,
		taskID))
}

// ScanTask reads a row of SQLTaskSelect.
func ScanTask(row *store.Row) (t Task, err error) {
	var eta, received, started, finished sql.NullInt64
	var class, message string
	err = row.Scan(&t.No, &t.ID, &t.ProjectID, &t.Engine, &t.TaskID, &t.Name, &t.Queue, &t.State, &t.Priority, &t.PriorityReported, &t.Args,
		&t.Kwargs, &t.Sealed, &t.Result, &t.Exception, &t.Traceback, &t.RetryCount, &eta, &received, &started, &finished, &t.RuntimeMS,
		&t.WorkerName, &t.ParentTaskID, &t.RootTaskID, &t.Tags, &t.CreatedAt, &t.UpdatedAt, &t.LostAt, &t.LostReason, &t.Orphaned,
		&t.WorkerOffline, &t.Expired, &class, &message, &t.ElapsedMS, &t.Settled)
	t.Error = Headline(WithMessage(class, message))
	t.ETA, t.ReceivedAt, t.StartedAt, t.FinishedAt = OptionalTime(eta), OptionalTime(received), OptionalTime(started),
		OptionalTime(finished)
	return t, err
}

// OptionalTime is a nullable column of microseconds as a pointer.
func OptionalTime(n sql.NullInt64) *time.Time {
	if !n.Valid {
		return nil
	}
	return new(time.UnixMicro(n.Int64).UTC())
}

// JSONOrNull binds optional JSON: columns of STRICT tables take text, not blobs.
func JSONOrNull(b []byte) any {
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

// RefOf finds a task by its engine's id; the zero value when there is none.
func RefOf(tx store.Reader, projectNo int64, engine, taskID string) (Ref, error) {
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
