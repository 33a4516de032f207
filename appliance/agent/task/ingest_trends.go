package task

import (
	"cmp"

	"signalbox/appliance/agent/trend"
)

// endedAttempt is an attempt to count. Its task is looked at when the transaction's events are all applied: most agents name
// queue and worker in other events than the last.
type endedAttempt struct {
	row       *taskRow
	ev        *ingestEvent
	outcome   trend.Outcome
	runtimeMS int64
}

// noteAttempt keeps a new event for the trends if it ends an attempt.
func (w *ingest) noteAttempt(row *taskRow, ev *ingestEvent) {
	if !w.r.trends || ev.task.Echo {
		return
	}
	switch ev.Kind {
	case kindSucceeded:
		w.attempts = append(w.attempts, endedAttempt{row, ev, trend.Succeeded, runtimeMS(row, ev)})
	case kindFailed:
		w.attempts = append(w.attempts, endedAttempt{row, ev, trend.Failed, runtimeMS(row, ev)})
	case kindRetried:
		w.attempts = append(w.attempts, endedAttempt{row, ev, trend.Retried, trend.Unknown})
	}
}

// runtimeMS is what the event reports, else the time since the task started.
func runtimeMS(row *taskRow, ev *ingestEvent) int64 {
	if ms := ev.task.RuntimeMS; ms != nil {
		return *ms
	}
	if started := row.task.StartedAt; started != nil && !ev.TimeReplaced && !ev.at.Before(*started) {
		return ev.at.Sub(*started).Milliseconds()
	}
	return trend.Unknown
}

func (w *ingest) countAttempts() {
	for _, a := range w.attempts {
		h := a.row.head()
		trend.JournalOf(w.tx, w.g.peer.ProjectNo).Ended(trend.Attempt{At: a.ev.at, Outcome: a.outcome, RuntimeMS: a.runtimeMS,
			Task:   firstTaskName(a.ev.TaskID, h.Name, a.ev.task.Name),
			Engine: a.ev.Engine, Queue: cmp.Or(h.Queue, a.ev.queue), Worker: cmp.Or(a.ev.wrk, h.Worker)})
	}
}

func (w *ingest) countDepth(d *QueueDepth) {
	if w.r.trends {
		trend.JournalOf(w.tx, w.g.peer.ProjectNo).Depth(w.now, d.Engine, d.Queue, d.Depth)
	}
}
