package ingest

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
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

// FailureHook receives the attempts that failed, each once, in the transaction that stores their events and after their tasks are
// written. They are of one project, at least one, in the order of their events. It returns none but the store's errors. As
// OnNamedLate it receives stored task.failed events instead, copies included, each with Before.
type FailureHook func(tx *store.Tx, failed []FailedTask) error

func failedTask(ev *ingestEvent, name string, project uuid.UUID, now time.Time) FailedTask {
	return FailedTask{ProjectNo: ev.ProjectNo, ProjectID: project, AgentNo: ev.AgentNo, EventNo: ev.No, EventID: ev.ID,
		Engine: ev.Engine, TaskID: ev.TaskID, TaskName: task.FirstName(ev.TaskID, name, ev.task.Name), Queue: ev.queue,
		Exception: task.WithMessage(optional.Value(ev.task.Exception), optional.Value(ev.task.Message)),
		Traceback: optional.Value(ev.task.Traceback), OccurredAt: ev.OccurredAt, ReceivedAt: now}
}

// StoredFailure reads a task.failed event; NotFound when retention has removed it.
func StoredFailure(tx store.Reader, eventNo int64) (FailedTask, error) {
	ev, err := storedEvent(tx, eventNo)
	ev.readPayload()
	return failedTask(&ev, "", uuid.Nil, tx.Now()), err
}

// tellLateNames passes on the failures of tasks that have got their name or queue only now. Those come from the process that took
// the task, and the end from any: a task that fails at once is reported in either order.
func (w *batch) tellLateNames() error {
	var again []FailedTask
	for _, row := range w.order {
		was, now, id := &row.stored, row.head(), row.task.TaskID
		hadLabel := was.Name != now.Name && slices.ContainsFunc(row.events, func(ev *ingestEvent) bool { return ev.verdict.joined })
		learned := (hadLabel || !task.IsName(was.Name, id)) && task.IsName(now.Name, id) || was.Queue == "" && now.Queue != ""
		if was.State != task.Failure || !learned || w.r.opts.OnNamedLate == nil {
			continue
		}
		events, err := failuresOfTask(w.tx, now.No)
		if err != nil {
			return err
		}
		for i := range events {
			ev := &events[i]
			ev.readPayload()
			f := failedTask(ev, now.Name, w.g.peer.ProjectID, w.now)
			f.Before = &Known{TaskName: task.FirstName(id, was.Name, ev.task.Name), Queue: was.Queue}
			again = append(again, f)
		}
	}
	if len(again) == 0 {
		return nil
	}
	return w.r.opts.OnNamedLate(w.tx, again)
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
