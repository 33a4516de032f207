package task

import (
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// fateOf says why a started task is missing, or "" while it may be running on a connected process. isCertain is set if the subscription
// has heard which process started it. Otherwise any that is old enough may have.
func (w *streamWorker) fateOf(t *watchedTask) (reason string, isCertain bool) {
	owners := slices.DeleteFunc(slices.Clone(w.processes), func(p *streamProcess) bool { return !p.open[t.TaskID] })
	if isCertain = len(owners) > 0; isCertain {
		owners = owners[len(owners)-1:]
	} else {
		owners = slices.DeleteFunc(slices.Clone(w.processes), func(p *streamProcess) bool { return p.since.After(t.updatedAt) })
	}
	if len(owners) == 0 {
		return workerGone, false
	}
	owners = slices.DeleteFunc(owners, func(p *streamProcess) bool { return w.hasDropped(p, t) })
	switch {
	case len(owners) == 0:
		return notActive, isCertain
	case slices.ContainsFunc(owners, (*streamProcess).isConnected):
		return "", isCertain
	case slices.ContainsFunc(owners, func(p *streamProcess) bool { return p.end == agent.EndShutdown && !w.hasReplaced(p) }):
		return workerStopping, isCertain
	}
	return workerGone, isCertain
}

// hasReplaced reports whether another process of the worker's name has started since this one was last heard.
func (w *streamWorker) hasReplaced(p *streamProcess) bool {
	return slices.ContainsFunc(w.processes, func(o *streamProcess) bool { return o.startedAt.After(p.heardAt) })
}

// hasDropped reports whether the process has said since the task's start that it does not run it.
func (w *streamWorker) hasDropped(p *streamProcess, t *watchedTask) bool {
	a := &w.answer
	hasAnswered := a.askedAt.After(t.updatedAt) && slices.Contains(a.from, p)
	return p.idleAt.After(t.updatedAt) || hasAnswered && !a.active[t.TaskID]
}

// markOf returns the task's mark by what is known of its worker's processes.
func (w *streamWorker) markOf(t *watchedTask, now time.Time) lossMark {
	m := t.mark
	reason, isCertain := w.fateOf(t)
	switch {
	case reason == m.reason, m.reason == notActive, m.reason == aborted:
		return m
	case !t.steps().restsOnStream(): // Its agent knows how the process ended, but lists its tasks only once a minute.
		if !isCertain || reason != notActive && (reason != "" || m.reason != workerGone) {
			return m
		}
	case reason == workerGone && m.reason == workerStopping && !isCertain, reason == workerStopping && !m.lostAt.IsZero():
		return m
	}
	if reason == "" {
		return lossMark{ack: m.ack}
	}
	return m.missing(reason, now)
}

// markStartedTasks brings the marks up to date on the workers that have changed.
func (s *Stream) markStartedTasks(tx *store.Tx) error {
	var names []string
	for w := range s.changed {
		names = append(names, w.name)
	}
	return s.remark(tx, names, func(t *watchedTask) lossMark {
		w := s.workers[t.Worker]
		mark := w.markOf(t, tx.Now())
		for _, p := range w.processes {
			if mark.reason == notActive {
				delete(p.open, t.TaskID)
			}
		}
		return mark
	})
}

// abort marks a task that Celery has cancelled by itself.
func (s *Stream) abort(e *Heard) streamStep {
	return streamStep{change: func(tx *store.Tx) error {
		return s.remark(tx, []string{e.Hostname}, func(t *watchedTask) lossMark {
			if t.TaskID != e.TaskID {
				return t.mark
			}
			return t.mark.missing(aborted, tx.Now())
		})
	}}
}

func (s *Stream) remark(tx *store.Tx, workers []string, markOf func(*watchedTask) lossMark) error {
	tasks, err := startedOn(tx, s.peer.ProjectNo, workers)
	for i := 0; err == nil && i < len(tasks); i++ {
		if mark := markOf(&tasks[i]); mark != tasks[i].mark {
			err = setLossMark(tx, tasks[i].no, mark)
		}
	}
	return err
}
