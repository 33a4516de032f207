package task

import (
	"cmp"
	"sync"

	"signalbox/appliance/optional"
)

// maxTaskHints bounds the tasks remembered between transactions; with their names they take a few megabytes.
const maxTaskHints = 1 << 14

// taskHints remembers recently written tasks as they were committed, so that the next event of a task need not look for
// it. It is a hint: a task may have changed or gone since, so a write based on it is guarded by what was remembered, and
// starts over from the stored row when the guard does not hold. Safe for concurrent use.
type taskHints struct {
	mu         sync.Mutex
	young, old map[taskHintKey]Head // when young is full, old is forgotten
}

type taskHintKey struct {
	projectNo int64
	task      taskKey
}

func (h *taskHints) get(projectNo int64, key taskKey) (Head, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	head, ok := h.young[taskHintKey{projectNo, key}]
	if !ok {
		head, ok = h.old[taskHintKey{projectNo, key}]
	}
	return head, ok
}

// put remembers rows that were committed.
func (h *taskHints) put(projectNo int64, rows []*taskRow) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, row := range rows {
		if h.young == nil || len(h.young) >= maxTaskHints/2 {
			h.young, h.old = map[taskHintKey]Head{}, h.young
		}
		h.young[taskHintKey{projectNo, taskKey{row.task.Engine, row.task.TaskID}}] = row.head()
	}
}

func (row *taskRow) head() Head {
	t := &row.task
	return Head{No: t.No, Name: t.Name, State: t.State, Priority: t.Priority, PriorityReported: t.PriorityReported,
		ReceivedAt: t.ReceivedAt, StartedAt: t.StartedAt, FinishedAt: t.FinishedAt, RetryCount: t.RetryCount,
		Queue: cmp.Or(optional.Value(t.Queue), row.queue), Worker: cmp.Or(optional.Value(t.WorkerName), row.worker)}
}

// taskRow is a task in a transaction: read at most once, written at most once at its end.
type taskRow struct {
	task   Task
	isNew  bool
	unborn bool // has a number, and begins with the first of its events that is new
	listed bool // among those to write
	set    Fields
	hint   *Head        // the row is believed to be like this; nil: it was read, or is new
	events []*TaskEvent // applied to a believed row, to be applied again to the stored one if need be

	// As stored before this transaction. They are not in task, where they would be written again.
	queue, worker string
}

func (row *taskRow) load(h Head) {
	t := &row.task
	t.No, t.Name, t.State, t.Priority, t.PriorityReported = h.No, h.Name, h.State, h.Priority, h.PriorityReported
	t.ReceivedAt, t.StartedAt, t.FinishedAt, t.RetryCount = h.ReceivedAt, h.StartedAt, h.FinishedAt, h.RetryCount
	row.queue, row.worker = h.Queue, h.Worker
}

// link gives an event the number of its task, and returns the task's row: nil for an event without a task, and for an unknown
// kind without a row.
func (w *ingest) link(ev *ingestEvent) (row *taskRow, err error) {
	ev.TaskNo = 0
	if ev.TaskID == "" {
		return nil, nil
	}
	if row, err = w.taskOf(ev); err != nil {
		return nil, err
	}
	if !ev.known && row.unborn { // there may be no row after all
		if err := w.flushEvents(); err != nil {
			return nil, err
		}
	}
	if !ev.known && (row.unborn || row.task.No == 0) {
		return nil, nil
	}
	if row.task.No == 0 {
		// The row of a new task is written at the end, with all that this transaction's events say. Its number is
		// needed now, for the event to carry.
		if row.task.No, err = w.takeTaskNo(); err != nil {
			return nil, err
		}
		row.unborn = true
	}
	ev.TaskNo = row.task.No
	return row, nil
}

// list puts the row of a new event among those to write.
func (w *ingest) list(row *taskRow, ev *ingestEvent) {
	if row.unborn {
		row.unborn = false
		w.begin(row, &ev.task)
	}
	if !row.listed {
		row.listed = true
		w.order = append(w.order, row)
	}
}

// taskOf returns the row of the event's task: of this transaction, as it is remembered, or as it is stored, in this
// order. A row without a number is not stored yet.
func (w *ingest) taskOf(ev *ingestEvent) (*taskRow, error) {
	key := taskKey{ev.Engine, ev.TaskID}
	if row := w.tasks[key]; row != nil {
		return row, nil
	}
	row := &taskRow{task: Task{Engine: ev.Engine, TaskID: ev.TaskID}}
	h, remembered := w.r.hints.get(ev.ProjectNo, key)
	if remembered {
		row.hint = &h
	} else {
		var err error
		if h, err = findTask(w.tx, ev.ProjectNo, ev.Engine, ev.TaskID); err != nil {
			return nil, err
		}
	}
	row.load(h)
	w.tasks[key] = row
	return row, nil
}

// begin makes the row a new one, as its first event has it.
func (w *ingest) begin(row *taskRow, e *TaskEvent) {
	t := NewTask(*e)
	t.No, t.ID, t.Engine, t.TaskID, t.CreatedAt = row.task.No, w.r.taskID.next(w.now), row.task.Engine, row.task.TaskID, w.now
	row.task, row.isNew = t, true
}

func (w *ingest) takeTaskNo() (int64, error) {
	if w.nextNo == 0 {
		var err error
		if w.nextNo, err = nextTaskNo(w.tx); err != nil {
			return 0, err
		}
	}
	w.nextNo++
	return w.nextNo - 1, nil
}

// project applies an event to its task.
func (w *ingest) project(row *taskRow, e *TaskEvent) {
	var set Fields
	row.task, set = ProjectTask(row.task, *e, w.now)
	row.set |= set
	if row.hint != nil {
		row.events = append(row.events, e)
	}
}

// flushTasks writes the task rows that changed.
func (w *ingest) flushTasks() error {
	var fresh []*Task
	for _, row := range w.order {
		if err := w.updateStored(row); err != nil {
			return err
		}
		if row.isNew {
			fresh = append(fresh, &row.task)
		}
		if row.set != 0 || row.isNew {
			w.written = append(w.written, row)
		}
	}
	if err := insertTasks(w.tx, w.g.peer.ProjectNo, fresh); err != nil {
		return err
	}
	// A command's result may change a task row: what comes after it reads again.
	w.order = w.order[:0]
	clear(w.tasks)
	w.nextNo = 0
	return nil
}

// updateStored writes a row that is stored already; one that was only believed to be is new afterwards.
func (w *ingest) updateStored(row *taskRow) error {
	row.task.UpdatedAt = w.now
	if row.hint != nil {
		if len(row.events) == 0 { // of unknown kinds only
			return nil
		}
		held := false
		var err error
		if row.set != 0 {
			if held, err = updateTask(w.tx, &row.task, row.set, row.hint); err != nil {
				return err
			}
		}
		if held {
			return nil
		}
		if err := w.startOver(row); err != nil {
			return err
		}
	}
	if row.isNew || row.set == 0 {
		return nil
	}
	_, err := updateTask(w.tx, &row.task, row.set, nil)
	return err
}

// startOver applies the events to the row as it is stored, after what was remembered of it proved wrong or could not be
// checked by a write. A task that was deleted begins anew under its old number, which its events carry already.
func (w *ingest) startOver(row *taskRow) error {
	h, err := findTask(w.tx, w.g.peer.ProjectNo, row.task.Engine, row.task.TaskID)
	if err != nil {
		return err
	}
	events, no := row.events, row.task.No
	*row = taskRow{task: Task{No: no, Engine: row.task.Engine, TaskID: row.task.TaskID}}
	switch {
	case h.No == 0:
		w.begin(row, events[0])
	case h.No != no:
		if err := relinkEvents(w.tx, no, h.No); err != nil {
			return err
		}
		fallthrough
	default:
		row.load(h)
	}
	for _, e := range events {
		w.project(row, e)
	}
	row.task.UpdatedAt = w.now
	return nil
}
