package ingest

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// The Python module reports each failure of a Celery task a second time, with the message that failed. To a task's history it is one
// more reporter, so a failure counts once whether its event, its report or both arrive, and however often the report does.

// FailureReport is a report whose message has been sealed.
type FailureReport struct {
	celeryevent.Report
	Sealed []byte // nil: the message was left out

	sent TaskEvent
}

// StoreReports stores failures for the hidden agent of a project, and runs also in the same transaction. invalid counts the reports
// that name no valid task.
func (r *Router) StoreReports(ctx context.Context, server agent.Peer, reports []FailureReport, also func(tx *store.Tx, invalid int) error) error {
	if r.opts.Backlog.Holding() {
		return ErrHeldBack
	}
	now := r.opts.Clock.Now()
	s := &Stream{r: r, decoder: r.newDecoder(server, now)}
	s.decoder.fromStream = true
	var events []waitingEvent
	frame := &preparedFrame{}
	for i := range reports {
		if ev, ok := s.decodeReport(&reports[i], now); ok {
			events = append(events, waitingEvent{ev: &ev, from: frame})
		}
	}
	var w *batch
	err := r.st.Update(ctx, "store reports of failures", func(tx *store.Tx) error {
		w = newBatch(r, tx, &group{peer: server})
		w.waiting = slices.Clone(events)
		if err := w.flush(); err != nil {
			return err
		}
		w.afterCommit()
		return also(tx, len(reports)-len(events))
	})
	if err == nil {
		w.report()
	}
	return err
}

func (s *Stream) decodeReport(report *FailureReport, now time.Time) (ingestEvent, bool) {
	sent, failed := report.Events()
	details, _ := s.decode(&Heard{Event: sent, Arrived: now})
	ev, ok := s.decode(&Heard{Event: failed, Arrived: now})
	report.sent, ev.report = details.task, report
	report.Route, report.LeftOut = truncate.Runes(report.Route, task.MaxRowNameChars), truncate.Runes(report.LeftOut, 20)
	ev.task.Name, ev.queue = details.task.Name, details.queue
	// A report can wait for days, so its arrival says nothing about its place among the task's steps.
	ev.sighting.Process, ev.sighting.Sender, ev.sighting.Since = history.ModuleReporter, history.ModuleReporter, 0
	ev.sighting.Heard = min(ev.sighting.At, now.UnixMicro())
	return ev, ok
}

// describe takes from a report what the task's events may lack. Their arguments stay, because an agent's are exact.
func (row *taskRow) describe(report *FailureReport) {
	sent := report.sent
	if row.history().Last(func(s *history.Step) bool { return s.Kind == history.Received }) != nil {
		row.task.PrintedArgs, row.task.PrintedKwargs, sent.Args, sent.Kwargs = sent.Args, sent.Kwargs, nil, nil
	}
	row.project(sent, sent.At)
}

// keepReports keeps for each task only the report of its latest failure.
func (w *batch) keepReports(row *taskRow) (err error) {
	for i := 0; err == nil && i < len(row.events); i++ {
		ev := row.events[i]
		if ev.verdict.ended && ev.Kind == task.KindFailed && row.hasEndedBefore() { // It may be other work under the same id.
			err = deleteFailureReport(w.tx, row.task.No)
		}
		if err == nil && ev.hasSteps {
			err = noteSteps(w.tx, row.task.No)
		}
		if err == nil && ev.verdict.isLatest {
			err = putFailureReport(w.tx, row.task.No, ev.report)
		}
	}
	return err
}

// followExactRetry passes a further run of a failed task on to the exact retry that has caused it. While that run lasts, the task counts
// as started, so that it is watched and can be cancelled like any other.
func (w *batch) followExactRetry(row *taskRow) error {
	t := &row.task
	for _, ev := range row.events {
		starts := ev.fromStream && ev.Kind == task.KindStarted && t.State == task.Failure && t.FinishedAt != nil && ev.at.After(*t.FinishedAt)
		if ends := ev.verdict.ended && ev.sighting.Kind.Terminal() && row.hasEndedBefore(); !starts && !ends {
			continue
		}
		found, err := setExactRun(w.tx, ev)
		if err == nil && found && starts {
			t.State, t.FinishedAt = task.Started, nil
			_, err = updateTask(w.tx, t, FieldState|FieldFinished, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasEndedBefore reports whether the latest end of a Celery task is not its first.
func (row *taskRow) hasEndedBefore() bool {
	h := row.history()
	last := h.Last(func(s *history.Step) bool { return s.Kind.Terminal() })
	return history.HasCopies(row.task.Engine) && (h.Horizon != 0 || h.Last(func(s *history.Step) bool { return s.Kind.Terminal() && s != last }) != nil)
}
