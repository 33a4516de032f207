package task

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// Whichever of the two identities is taken, the event is stored already.
var sqlInsertEvents = store.NewInsert("events", `project_no, agent_no, engine, time_replaced, id, task_no, task_id, kind, occurred_at,
payload`, 4, " ON CONFLICT DO NOTHING")

// InsertEvents stores events and sets their positions: 0 where one of the same identity is stored already.
func InsertEvents(tx *store.Tx, events ...*NewEvent) error {
	for len(events) > 0 {
		first, n := events[0], 1
		for ; n < len(events); n++ {
			if e := events[n]; e.ProjectNo != first.ProjectNo || e.AgentNo != first.AgentNo || e.Engine != first.Engine ||
				e.TimeReplaced != first.TimeReplaced {
				break
			}
		}
		if err := insertAlike(tx, events[:n]); err != nil {
			return err
		}
		if err := noteFailed(tx, events[:n]); err != nil {
			return err
		}
		events = events[n:]
	}
	return nil
}

// insertAlike stores events that agree in the shared columns.
func insertAlike(tx *store.Tx, events []*NewEvent) error {
	shared := []any{events[0].ProjectNo, events[0].AgentNo, events[0].Engine, events[0].TimeReplaced}
	events, err := withoutPacked(tx, events)
	if err != nil {
		return err
	}
	return store.ExecMany(tx, sqlInsertEvents, shared, events, func(args []any, e *NewEvent) []any {
		e.No = 0
		return append(args, e.ID[:], store.OrNull(e.TaskNo), e.TaskID, e.Kind, e.OccurredAt.UnixMicro(), e.Payload)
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

var sqlInsertTasks = store.NewInsert("tasks", `project_no, created_at, updated_at, task_no, id, engine, task_id, name, queue, state,
priority, args, kwargs, result, exception, traceback, retry_count, eta, received_at, started_at, finished_at, runtime_ms,
worker_name, parent_task_id, root_task_id, priority_reported, tags, history, expires_at, sealed`, 3, "")

// insertTasks stores tasks that began in this transaction, each under its No.
func insertTasks(tx *store.Tx, projectNo int64, tasks []*Task) error {
	if err := outdateAround(tx, projectNo, tasks); err != nil {
		return err
	}
	now := tx.Now().UnixMicro()
	return store.ExecMany(tx, sqlInsertTasks, []any{projectNo, now, now}, tasks, func(args []any, t *Task) []any {
		return append(args, t.No, t.ID[:], t.Engine, t.TaskID, t.Name, t.Queue, t.State, t.Priority,
			cmp.Or(taskJSON(t.Args), taskJSON(t.printedArgs)), cmp.Or(taskJSON(t.Kwargs), taskJSON(t.printedKwargs)),
			taskJSON(t.Result), t.Exception, t.Traceback, int64(t.RetryCount), store.TimeOrNull(t.ETA),
			store.TimeOrNull(t.ReceivedAt), store.TimeOrNull(t.StartedAt), store.TimeOrNull(t.FinishedAt), t.RuntimeMS, t.WorkerName,
			t.ParentTaskID, t.RootTaskID, t.PriorityReported, cmp.Or(string(t.Tags), "[]"), t.history, store.TimeOrNull(t.ExpiresAt),
			store.BytesOrNull(t.Sealed))
	}, nil)
}
