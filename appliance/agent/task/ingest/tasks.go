package ingest

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/kit/optional"
)

// maxTaskHints bounds the tasks remembered between transactions; with their names they take a few megabytes.
const maxTaskHints = 1 << 14

// maxHintHistory is enough for one attempt that a dozen workers report.
const maxHintHistory = 384

// taskHints remembers recently written tasks as they were committed, so that the next event of a task need not look for
// it. It is a hint: a task may have changed or gone since, so a write based on it is guarded by what was remembered, and
// starts over from the stored row when the guard does not hold. Safe for concurrent use.
type taskHints struct {
	mu         sync.Mutex
	young, old map[taskHintKey]task.Head // when young is full, old is forgotten
}

type taskHintKey struct {
	projectNo int64
	task      task.Key
}

func (h *taskHints) get(projectNo int64, key task.Key) (task.Head, bool) {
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
		if len(row.task.History) > maxHintHistory {
			continue // an older hint fails its guard
		}
		if h.young == nil || len(h.young) >= maxTaskHints/2 {
			h.young, h.old = map[taskHintKey]task.Head{}, h.young
		}
		h.young[taskHintKey{projectNo, task.Key{Engine: row.task.Engine, ID: row.task.TaskID}}] = row.head()
	}
}

func (row *taskRow) head() task.Head {
	t := &row.task
	return task.Head{No: t.No, Name: t.Name, State: t.State, Priority: t.Priority, PriorityReported: t.PriorityReported,
		ReceivedAt: t.ReceivedAt, StartedAt: t.StartedAt, FinishedAt: t.FinishedAt, RetryCount: t.RetryCount, History: t.History,
		Queue: cmp.Or(optional.Value(t.Queue), row.stored.Queue), Worker: cmp.Or(optional.Value(t.WorkerName), row.stored.Worker)}
}

// taskRow is a task in a transaction: read at most once, written at most once at its end.
type taskRow struct {
	task   task.Task
	isNew  bool
	unborn bool // has a number, and begins with the first of its events that is new
	listed bool // among those to write
	set    Fields
	stored task.Head // before this transaction. Its queue and worker are not in task, where they would be written again
	hinted bool      // stored is only believed, not read

	events   []*ingestEvent   // applied so far, to be applied again if the hint was wrong
	ends     []*ingestEvent   // of the uncounted steps, in their order
	log      *history.History // nil: not decoded yet
	labeled  []labeledAttempt // counted earlier, and named by this transaction
	presumed []workerEnd      // changes to workers' counters for ends that named no worker
}

// project applies an event to the task, and notes which fields are to be written.
func (row *taskRow) project(e TaskEvent, now time.Time) {
	var set Fields
	row.task, set = ProjectTask(row.task, e, now)
	row.set |= set
}

func (row *taskRow) history() *history.History {
	switch {
	case row.log != nil:
	case row.stored.No == 0:
		row.log = &history.History{}
	default:
		row.log = history.Of(row.task.Engine, &row.stored)
	}
	return row.log
}

func (row *taskRow) load(h task.Head) {
	t := &row.task
	t.No, t.Name, t.State, t.Priority, t.PriorityReported = h.No, h.Name, h.State, h.Priority, h.PriorityReported
	t.ReceivedAt, t.StartedAt, t.FinishedAt, t.RetryCount = h.ReceivedAt, h.StartedAt, h.FinishedAt, h.RetryCount
	t.History, row.stored = h.History, h
}

// link gives an event the number of its task. An unknown kind makes no row.
func (w *batch) link(e *waitingEvent) (err error) {
	e.ev.TaskNo = 0
	row := e.row
	if row == nil || !e.ev.known && (row.unborn || row.task.No == 0) {
		e.row = nil
		return nil
	}
	if row.task.No == 0 {
		// The row of a new task is written at the end, with all that this transaction's events say. Its number is
		// needed now, for the event to carry.
		if row.task.No, err = w.takeTaskNo(); err != nil {
			return err
		}
		row.unborn = true
	}
	e.ev.TaskNo = row.task.No
	return nil
}

// list puts the row of a new event among those to write.
func (w *batch) list(row *taskRow, ev *ingestEvent) {
	if row.unborn {
		row.unborn = false
		w.begin(row, &ev.task)
	}
	if !row.listed {
		row.listed = true
		w.order = append(w.order, row)
	}
}

// loadTasks gives each event that speaks of a task its row: of this transaction, as it is remembered, or as it is stored, in this
// order. A row without a number is not stored yet.
func (w *batch) loadTasks(events []waitingEvent) error {
	project := w.g.peer.ProjectNo
	var sought []task.Key
	for i := range events {
		e := &events[i]
		key := task.Key{Engine: e.ev.Engine, ID: e.ev.TaskID}
		if e.row = w.tasks[key]; e.row != nil || key.ID == "" {
			continue
		}
		e.row = &taskRow{task: task.Task{Engine: key.Engine, TaskID: key.ID}}
		w.tasks[key] = e.row
		if h, remembered := w.r.hints.get(project, key); remembered {
			e.row.hinted = true
			e.row.load(h)
		} else {
			sought = append(sought, key)
		}
	}
	return task.FindAll(w.tx, project, sought, func(i int, h task.Head) { w.tasks[sought[i]].load(h) })
}

// begin makes the row a new one, as its first event has it.
func (w *batch) begin(row *taskRow, e *TaskEvent) {
	t := NewTask(*e)
	t.No, t.ID, t.Engine, t.TaskID, t.CreatedAt = row.task.No, w.r.taskID.next(w.now), row.task.Engine, row.task.TaskID, w.now
	row.task, row.isNew = t, true
}

func (w *batch) takeTaskNo() (int64, error) {
	if w.nextNo == 0 {
		var err error
		if w.nextNo, err = nextTaskNo(w.tx); err != nil {
			return 0, err
		}
	}
	w.nextNo++
	return w.nextNo - 1, nil
}

// flushTasks writes the task rows that changed.
func (w *batch) flushTasks() error {
	var fresh []*task.Task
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
	for _, row := range w.order {
		if err := cmp.Or(w.keepReports(row), w.followExactRetry(row), w.missLeftOver(row)); err != nil {
			return err
		}
	}
	if err := w.reportReceipts(); err != nil {
		return err
	}
	if err := w.count(); err != nil {
		return err
	}
	if err := w.markRepeats(); err != nil {
		return err
	}
	if err := w.hideRebuiltRetries(); err != nil { // after count, which stores an agent's copy of an event
		return err
	}
	// A command's result may change a task row: what comes after it reads again.
	w.order = w.order[:0]
	clear(w.tasks)
	w.nextNo = 0
	return nil
}

// updateStored writes a row that is stored already; one that was only believed to be is new afterwards.
func (w *batch) updateStored(row *taskRow) error {
	row.task.UpdatedAt = w.now
	row.settle()
	if row.hinted {
		if len(row.events) == 0 { // of unknown kinds only
			return nil
		}
		held := false
		var err error
		if row.set != 0 {
			if held, err = updateTask(w.tx, &row.task, row.set, &row.stored); err != nil {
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
func (w *batch) startOver(row *taskRow) error {
	h, err := task.Find(w.tx, w.g.peer.ProjectNo, row.task.Engine, row.task.TaskID)
	if err != nil {
		return err
	}
	events, no := row.events, row.task.No
	*row = taskRow{task: task.Task{No: no, Engine: row.task.Engine, TaskID: row.task.TaskID}}
	switch {
	case h.No == 0:
		// Events that the log had already belong to the deleted task.
		for _, ev := range events {
			ev.verdict = verdict{}
		}
		if events = slices.DeleteFunc(events, func(ev *ingestEvent) bool { return ev.No == 0 }); len(events) == 0 {
			return nil
		}
		w.begin(row, &events[0].task)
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
	row.settle()
	row.task.UpdatedAt = w.now
	return nil
}

func (w *batch) markRepeats() error {
	for _, row := range w.order {
		if row.set&FieldHistory == 0 {
			continue
		}
		if err := row.history().MarkRepeats(w.tx, w.g.peer.ProjectNo, &row.task); err != nil {
			return err
		}
	}
	return nil
}
