package task

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// FailedTask is what a new task.failed event tells, redacted.
type FailedTask struct {
	ProjectNo  int64
	ProjectID  uuid.UUID
	AgentNo    int64
	EventNo    int64 // position of the event in the log
	EventID    uuid.UUID
	Engine     string
	TaskID     string
	TaskName   string // "" when no event of the task has named it
	Queue      string // "" when the event names none
	Exception  string // class and message as the agent reports them; "" when it reports none
	Traceback  string // "" when it reports none
	OccurredAt time.Time
	ReceivedAt time.Time
	Before     *Known // nil, but for a failure that is told again because its task was named late
}

// Known is what was known of a failure when it was last told.
type Known struct {
	TaskName, Queue string // "" is not known
	Ignored         bool   // its group was; for the receiver of the hook to find out
}

// FailureHook is told of the new failures of tasks, inside the transaction that stores their events and at its end: never of
// a replay, and once for each event. They are of one project, at least one, in the order of their events. It returns none but
// the store's errors. As OnNamedLate it is told of stored failures once more instead, echoes included, each with Before.
type FailureHook func(tx *store.Tx, failed []FailedTask) error

// namedLate is a task that had failed when a task.received told its name or queue, with what was known of it until then.
type namedLate struct {
	task   taskKey
	before Known
}

// noteFailure keeps what the hook is told of a task.failed event.
func (w *ingest) noteFailure(row *taskRow, ev *ingestEvent) {
	w.failed = append(w.failed, w.failedTask(row.task.Name, ev))
}

func (w *ingest) failedTask(name string, ev *ingestEvent) FailedTask {
	return FailedTask{ProjectNo: ev.ProjectNo, ProjectID: w.g.peer.ProjectID, AgentNo: ev.AgentNo, EventNo: ev.No, EventID: ev.ID,
		Engine: ev.Engine, TaskID: ev.TaskID, TaskName: firstTaskName(ev.TaskID, name, ev.task.Name), Queue: ev.queue,
		Exception: WithMessage(optional.Value(ev.task.Exception), optional.Value(ev.task.Message)),
		Traceback: optional.Value(ev.task.Traceback), OccurredAt: ev.OccurredAt, ReceivedAt: w.now}
}

// noteLateName looks at an event before it is applied. Name and queue come from the process that sent the task, and its end from
// the worker: a task that fails at once may be told of in either order.
func (w *ingest) noteLateName(row *taskRow, ev *ingestEvent) {
	if ev.Kind != kindReceived || row.task.State != Failure {
		return
	}
	before := Known{TaskName: firstTaskName(ev.TaskID, row.task.Name), Queue: row.head().Queue}
	learns := before.TaskName == "" && isTaskName(ev.task.Name, ev.TaskID) || before.Queue == "" && ev.queue != ""
	// Name and queue may come in two events, and the failures are still told once.
	if key := (taskKey{ev.Engine, ev.TaskID}); learns && !slices.ContainsFunc(w.late, func(l namedLate) bool { return l.task == key }) {
		w.late = append(w.late, namedLate{key, before})
	}
}

// mayTrust reports whether a hint will do for the task's events. A hint lags behind the transactions that share a commit with this
// one. Its guard mends the row, but not what the hooks were told: so one that lacks name or queue is not good enough for the events
// that bring those, or need them.
func (w *ingest) mayTrust(key taskKey, h *Head) bool {
	if h.Queue != "" && isTaskName(h.Name, key.id) {
		return true
	}
	if w.naming == nil {
		w.naming = map[taskKey]bool{}
		for i := range w.g.frames {
			for j := range w.g.frames[i].events {
				if ev := &w.g.frames[i].events[j]; ev.Kind == kindReceived || ev.Kind == kindFailed {
					w.naming[taskKey{ev.Engine, ev.TaskID}] = true
				}
			}
		}
	}
	return !w.naming[key]
}

// tellFailures calls the hooks, once the transaction's tasks are written.
func (w *ingest) tellFailures() error {
	var again []FailedTask
	for _, l := range w.late {
		stored, err := findTask(w.tx, w.g.peer.ProjectNo, l.task.engine, l.task.id)
		if err != nil {
			return err
		}
		events, err := failuresOfTask(w.tx, stored.No)
		if err != nil {
			return err
		}
		for i := range events {
			ev := &events[i]
			ev.readPayload()
			f := w.failedTask(stored.Name, ev)
			// The failures of this transaction are in the order of their numbers.
			if n, isNew := slices.BinarySearchFunc(w.failed, ev.No, func(f FailedTask, no int64) int { return cmp.Compare(f.EventNo, no) }); isNew {
				w.failed[n].TaskName = f.TaskName
				continue
			}
			f.Before = &Known{TaskName: firstTaskName(ev.TaskID, l.before.TaskName, ev.task.Name), Queue: l.before.Queue}
			again = append(again, f)
		}
	}
	if len(again) > 0 && w.r.namedLate != nil {
		if err := w.r.namedLate(w.tx, again); err != nil {
			return err
		}
	}
	if len(w.failed) == 0 {
		return nil
	}
	return w.r.failed(w.tx, w.failed)
}

// readPayload reads a stored event as it was read when it came.
func (ev *ingestEvent) readPayload() {
	doc, err := rawjson.Parse([]byte(ev.Payload))
	if err != nil {
		return // only a hand can have made it so; that is no reason to refuse the event that names the task
	}
	defer doc.Release()
	ev.read(doc.Root())
}
