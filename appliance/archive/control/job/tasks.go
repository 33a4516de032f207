package job

import (
	"context"
	"slices"
	"sync"

	"signalbox/appliance/kit/fault"

	pb "signalbox/appliance/archive/archivepb"
)

// task is work outside a transaction, for one job. It is lost with the process, and found again in the database by the next.
type task struct {
	jobNo int64
	kind  taskKind
}

type taskKind string

const (
	taskCheck  taskKind = "preflight"
	taskExpire taskKind = "verification" // that of an eviction is too old
	taskKept   taskKind = "target"       // look at the copy that stays, before a PURGE
)

// tasksAtOnce is how many run at a time.
const tasksAtOnce = 8

// worker holds the tasks. One that is asked for while it runs is run again afterwards.
type worker struct {
	mu               sync.Mutex
	waiting, running []task
}

// ask has a task run.
func (e *Engine) ask(t task) {
	e.work.mu.Lock()
	defer e.work.mu.Unlock()
	if !slices.Contains(e.work.waiting, t) {
		e.work.waiting = append(e.work.waiting, t)
	}
	e.wake()
}

// take returns the next task that may start.
func (w *worker) take() (t task, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.waiting, func(t task) bool { return !slices.Contains(w.running, t) })
	if i < 0 || len(w.running) >= tasksAtOnce {
		return t, false
	}
	t = w.waiting[i]
	w.waiting, w.running = slices.Delete(w.waiting, i, i+1), append(w.running, t)
	return t, true
}

func (w *worker) finish(t task) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = slices.DeleteFunc(w.running, func(other task) bool { return other == t })
}

// do runs one task. What fails is tried again after a pause, by the job's own time.
func (e *Engine) do(ctx context.Context, t task) {
	defer e.wake()
	defer e.work.finish(t)
	var err error
	switch t.kind {
	case taskCheck:
		err = e.check(ctx, t.jobNo)
	case taskExpire:
		err = e.expire(ctx, t.jobNo)
	case taskKept:
		err = e.checkTarget(ctx, t.jobNo)
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	e.o.Observer.Failed(string(t.kind), err)
	if t.kind == taskCheck {
		out := Outcome{Error: failure(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "the preflight could not run: "+fault.Message(err))}
		if err := e.checked(ctx, t.jobNo, out); err != nil && ctx.Err() == nil {
			e.o.Observer.Failed(string(t.kind), err)
		}
	}
}
