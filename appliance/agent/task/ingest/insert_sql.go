package ingest

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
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
func insertTasks(tx *store.Tx, projectNo int64, tasks []*task.Task) error {
	if err := outdateAround(tx, projectNo, tasks); err != nil {
		return err
	}
	now := tx.Now().UnixMicro()
	return store.ExecMany(tx, sqlInsertTasks, []any{projectNo, now, now}, tasks, func(args []any, t *task.Task) []any {
		return append(args, t.No, t.ID[:], t.Engine, t.TaskID, t.Name, t.Queue, t.State, t.Priority,
			cmp.Or(task.JSONOrNull(t.Args), task.JSONOrNull(t.PrintedArgs)), cmp.Or(task.JSONOrNull(t.Kwargs), task.JSONOrNull(t.PrintedKwargs)),
			task.JSONOrNull(t.Result), t.Exception, t.Traceback, int64(t.RetryCount), store.TimeOrNull(t.ETA),
			store.TimeOrNull(t.ReceivedAt), store.TimeOrNull(t.StartedAt), store.TimeOrNull(t.FinishedAt), t.RuntimeMS, t.WorkerName,
			t.ParentTaskID, t.RootTaskID, t.PriorityReported, cmp.Or(string(t.Tags), "[]"), t.History, store.TimeOrNull(t.ExpiresAt),
			store.BytesOrNull(t.Sealed))
	}, nil)
}

// outdateAround makes the segments stale that new tasks fall into. They fall into the tail, unless the clock was set back.
func outdateAround(tx *store.Tx, projectNo int64, tasks []*task.Task) error {
	if len(tasks) == 0 {
		return nil
	}
	byID := func(a, b *task.Task) int { return bytes.Compare(a.ID[:], b.ID[:]) }
	return tx.Do(`UPDATE task_segments SET state = 'stale' WHERE state <> 'stale' AND project_no = ?1 AND last_id >= ?2
AND last_id <= (SELECT coalesce(min(last_id), ?3) FROM task_segments WHERE project_no = ?1 AND last_id >= ?3)`,
		projectNo, slices.MinFunc(tasks, byID).ID, slices.MaxFunc(tasks, byID).ID)
}

// noteFailed notes the tasks of new failures and retries as changed, since their errors are indexed. A trigger would cost every event.
func noteFailed(tx *store.Tx, events []*NewEvent) error {
	for _, e := range events {
		if e.Kind != task.KindFailed && e.Kind != task.KindRetried || e.No == 0 {
			continue
		}
		if _, err := tx.Exec(`INSERT INTO task_segment_changes SELECT * FROM segment_of_task WHERE task_no = ? AND segment_no IS NOT NULL
ON CONFLICT DO NOTHING`, e.TaskNo); err != nil {
			return err
		}
	}
	return nil
}

// withoutPacked returns the events that no block has, and gives the others position 0. All are of one project.
func withoutPacked(tx store.Reader, events []*NewEvent) ([]*NewEvent, error) {
	projectNo := events[0].ProjectNo
	newest, err := packed.NewestSecond(tx, projectNo)
	if err != nil || !slices.ContainsFunc(events, func(e *NewEvent) bool { return e.OccurredAt.Unix() <= newest }) {
		return events, err
	}
	type identity struct {
		taskID, kind string
		at           int64
	}
	identityOf := func(e *NewEvent) identity { return identity{e.TaskID, e.Kind, e.OccurredAt.UnixMicro()} }
	found, asked := map[identity]bool{}, map[int64]bool{}
	var blocks []int64
	for _, e := range events {
		found[identityOf(e)] = false
		if second := e.OccurredAt.Unix(); second <= newest && eventblock.Holds(e.Kind) && !asked[second] {
			more, err := packed.OfSecond(tx, projectNo, second)
			if err != nil {
				return nil, err
			}
			asked[second], blocks = true, append(blocks, more...)
		}
	}
	slices.Sort(blocks)
	for _, no := range slices.Compact(blocks) {
		heads, err := packed.ReadHeads(tx, no)
		// What a damaged block had is lost, so it is new again. An error would have the agent resend for ever.
		if err != nil && !packed.IsDamaged(err) {
			return nil, err
		}
		for i := range heads {
			id := identity{heads[i].TaskID, heads[i].Kind, heads[i].Second * 1e6}
			if _, sought := found[id]; sought {
				found[id] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(events), func(e *NewEvent) bool {
		e.No = 0
		return found[identityOf(e)]
	}), nil
}
