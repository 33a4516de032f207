package task

import (
	"cmp"
	"context"
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/celeryevent"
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
	if r.backlog.holding() {
		return ErrHeldBack
	}
	now := r.clock.Now()
	s := &Stream{r: r, decoder: r.newDecoder(server, now)}
	s.decoder.fromStream = true
	var events []waitingEvent
	frame := &preparedFrame{}
	for i := range reports {
		if ev, ok := s.decodeReport(&reports[i], now); ok {
			events = append(events, waitingEvent{ev: &ev, from: frame})
		}
	}
	var w *ingest
	err := r.st.Update(ctx, "store reports of failures", func(tx *store.Tx) error {
		w = newIngest(r, tx, &group{peer: server})
		w.waiting = slices.Clone(events)
		if err := w.flush(); err != nil {
			return err
		}
		w.afterCommit()
		return also(tx, len(reports)-len(events))
	})
	if err == nil {
		w.report(r.obs)
	}
	return err
}

func (s *Stream) decodeReport(report *FailureReport, now time.Time) (ingestEvent, bool) {
	sent, failed := report.Events()
	details, _ := s.decode(&Heard{Event: sent, Arrived: now})
	ev, ok := s.decode(&Heard{Event: failed, Arrived: now})
	report.sent, ev.report = details.task, report
	report.Route, report.LeftOut = truncate.Runes(report.Route, maxRowNameChars), truncate.Runes(report.LeftOut, 20)
	ev.task.Name, ev.queue = details.task.Name, details.queue
	// A report can wait for days, so its arrival says nothing about its place among the task's steps.
	ev.sighting.process, ev.sighting.sender, ev.sighting.since = moduleReporter, moduleReporter, 0
	ev.sighting.heard = min(ev.sighting.at, now.UnixMicro())
	return ev, ok
}

// sameFailureWithin is far more than the time between a failure's event and its report, which the same process dates.
const sameFailureWithin = time.Minute

// failureOf finds the step that a report is a copy of: the nearest failure on its worker that has no report yet.
func (h *history) failureOf(in *sighting) (found *step) {
	apart := func(s *step) int64 {
		at := cmp.Or(s.reportOf(streamReporter), &report{at: s.heard}).at
		return max(at-in.at, in.at-at)
	}
	for i := range h.steps {
		switch s := &h.steps[i]; {
		case s.kind != stepFailed || s.reportOf(moduleReporter) != nil || s.worker != "" && s.worker != in.worker:
		case s.reportOf(streamReporter) != nil && apart(s) > sameFailureWithin.Microseconds():
		case found == nil || apart(s) < apart(found):
			found = s
		}
	}
	return found
}

// describe takes from a report what the task's events may lack. Their arguments stay, because an agent's are exact.
func (row *taskRow) describe(report *FailureReport) {
	sent := report.sent
	if row.history().last(func(s *step) bool { return s.kind == stepReceived }) != nil {
		row.task.printedArgs, row.task.printedKwargs, sent.Args, sent.Kwargs = sent.Args, sent.Kwargs, nil, nil
	}
	var set Fields
	row.task, set = ProjectTask(row.task, sent, sent.At)
	row.set |= set
}

// keepReports keeps for each task only the report of its latest failure, and ends the exact retry that a new end belongs to.
func (w *ingest) keepReports(row *taskRow) error {
	for _, ev := range row.events {
		if ev.verdict.ended && ev.sighting.kind.terminal() && Terminal(row.stored.State) && hasCopies(ev.Engine) {
			if err := endRun(w.tx, row.task.No, ev); err != nil {
				return err
			}
		}
		if ev.report != nil && ev.verdict.isLatest {
			if err := putFailureReport(w.tx, row.task.No, ev.report); err != nil {
				return err
			}
		}
	}
	return nil
}

// DropDoneMessages deletes the messages of the tasks whose retry has succeeded, and returns how many.
func (r *Records) DropDoneMessages(ctx context.Context) (int, error) {
	var done []int64
	err := r.st.View(ctx, func(tx store.Reader) (err error) {
		done, err = selectDoneMessages(tx)
		return err
	})
	for part := range slices.Chunk(done, 200) {
		if err == nil {
			err = r.st.Update(ctx, "delete messages", func(tx *store.Tx) error { return dropDoneMessages(tx, part) })
		}
	}
	return len(done), err
}
