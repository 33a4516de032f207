package task

import (
	"signalbox/appliance/agent"
	"signalbox/store"
)

// holder is the Celery worker that has received a task and not started it.
type holder struct {
	name        string // as ", NAME,"; "" if only its agent's connection is known
	isGone      bool
	shutdown    *Shutdown // nil: none is under way
	sendsEvents bool
}

func holderOf(tx store.Reader, projectNo int64, t *Task) (h holder, err error) {
	if t.State != Received && t.State != Retry || !hasCopies(t.Engine) {
		return h, nil
	}
	head, err := findTask(tx, projectNo, t.Engine, t.TaskID)
	if err != nil {
		return h, err
	}
	steps := historyOf(t.Engine, &head)
	receipt := steps.last(func(s *step) bool { return s.kind == stepReceived })
	if c := steps.counts(); receipt == nil || c.receipts <= c.attempts() {
		return h, nil
	}
	if h.sendsEvents = receipt.reportOf(streamReporter) != nil; h.sendsEvents {
		stopping, err := loadShutdowns(tx, projectNo)
		if err != nil {
			return h, err
		}
		h.shutdown = stopping.holderOf(steps)
		w, err := selectWorkerNamed(tx, projectNo, t.Engine, receipt.worker)
		if h.name, h.isGone = ", "+receipt.worker+",", w.State == "offline"; h.isGone || err != nil {
			return h, err
		}
	}
	processes := processFinder{tx: tx}
	p, err := processes.of(&watchedTask{LostTask: LostTask{Engine: t.Engine}, history: head.History})
	h.isGone = p.end == agent.EndConnectionLost || p.end == agent.EndShutdown
	return h, err
}
