package task

import (
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// rowsAtOnce are the sizes of an insert. Opening table and indexes, the row of sqlite_sequence and the lists of the checks cost
// about as much as a row, and are paid once for each statement.
var rowsAtOnce = [...]int{32, 8, 1}

// insert is one INSERT in each of the sizes.
type insert struct {
	texts   [len(rowsAtOnce)]string
	columns int
}

func newInsert(table, columns, tail string) *insert {
	in := &insert{columns: strings.Count(columns, ",") + 1}
	for i, n := range rowsAtOnce {
		in.texts[i] = "INSERT INTO " + table + " (" + columns + ") " + sqlValues(n, in.columns) + tail
	}
	return in
}

// sqlValues is a list of rows of parameters.
func sqlValues(rows, columns int) string {
	return "VALUES" + strings.Repeat(", (?"+strings.Repeat(", ?", columns-1)+")", rows)[1:]
}

// insertAll stores rows in their order, in few statements. values appends a row's columns; stored, unless nil, follows each
// statement.
func insertAll[T any](tx *store.Tx, in *insert, rows []T, values func([]any, T) []any, stored func([]T, store.Result) error) error {
	args := make([]any, 0, in.columns*min(len(rows), rowsAtOnce[0]))
	for i, n := range rowsAtOnce {
		for ; len(rows) >= n; rows = rows[n:] {
			args = args[:0]
			for _, row := range rows[:n] {
				args = values(args, row)
			}
			res, err := tx.Exec(in.texts[i], args...)
			if err == nil && stored != nil {
				err = stored(rows[:n], res)
			}
			if err != nil {
				return err
			}
			tx.CountRows(n - 1)
		}
	}
	return nil
}

// Whichever of the two identities is taken, the event is stored already.
var sqlInsertEvents = newInsert("events", `id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at, time_replaced,
payload`, " ON CONFLICT DO NOTHING")

// InsertEvents stores events and sets their positions: 0 where one of the same identity is stored already.
func InsertEvents(tx *store.Tx, events ...*NewEvent) error {
	return insertAll(tx, sqlInsertEvents, events, func(args []any, e *NewEvent) []any {
		e.No = 0
		return append(args, e.ID[:], e.ProjectNo, e.AgentNo, store.OrNull(e.TaskNo), e.Engine, e.TaskID, e.Kind,
			e.OccurredAt.UnixMicro(), e.TimeReplaced, e.Payload)
	}, func(events []*NewEvent, res store.Result) error {
		switch added := res.RowsAffected(); added {
		case 0:
		case int64(len(events)):
			for i, e := range events {
				e.No = res.LastInsertID() - added + 1 + int64(i)
			}
		default:
			return findAdded(tx, events, added)
		}
		return nil
	})
}

// findAdded sets the positions of those events that are the last n of the log, where they stand in the same order.
func findAdded(tx *store.Tx, events []*NewEvent, n int64) error {
	return store.Each(tx, func(row *store.Row) error {
		var no int64
		var id uuid.UUID
		var at time.Time
		if err := row.Scan(&no, &id, &at); err != nil {
			return err
		}
		for i, e := range events {
			if e.ID == id && e.OccurredAt.UnixMicro() == at.UnixMicro() {
				e.No, events = no, events[i+1:]
				break
			}
		}
		return nil
	}, `SELECT * FROM (SELECT event_no, id, occurred_at FROM events ORDER BY event_no DESC LIMIT ?) ORDER BY event_no`, n)
}

var sqlInsertTasks = newInsert("tasks", `task_no, id, project_no, engine, task_id, name, queue, state, priority, args, kwargs,
result, exception, traceback, retry_count, eta, received_at, started_at, finished_at, runtime_ms, worker_name,
parent_task_id, root_task_id, created_at, updated_at, priority_reported`, "")

// insertTasks stores tasks, each under its No.
func insertTasks(tx *store.Tx, projectNo int64, tasks []*Task) error {
	return insertAll(tx, sqlInsertTasks, tasks, func(args []any, t *Task) []any {
		return append(args, t.No, t.ID[:], projectNo, t.Engine, t.TaskID, t.Name, t.Queue, t.State, t.Priority,
			taskJSON(t.Args), taskJSON(t.Kwargs), taskJSON(t.Result), t.Exception, t.Traceback, t.RetryCount, store.TimeOrNull(t.ETA),
			store.TimeOrNull(t.ReceivedAt), store.TimeOrNull(t.StartedAt), store.TimeOrNull(t.FinishedAt), t.RuntimeMS, t.WorkerName,
			t.ParentTaskID, t.RootTaskID, t.CreatedAt.UnixMicro(), t.UpdatedAt.UnixMicro(), t.PriorityReported)
	}, nil)
}
