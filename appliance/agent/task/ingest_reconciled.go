package task

import (
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// End is the end of a task as its result backend knows it.
type End struct {
	ID             uuid.UUID // of the command that asked
	Engine, TaskID string
	State          string    // Success, Failure or Revoked
	At             time.Time // zero: unknown
	Exception      string    // Celery's agent sends the traceback
}

// celeryTracebackChars is where Celery's agent cuts the traceback of an End.
const celeryTracebackChars = 2000

// RecordEnd stores an end as an event of the peer, so that it is redacted, counted and acted on like any other. If the worker's own
// event still arrives, the task's history takes that for a copy.
func (r *Router) RecordEnd(tx *store.Tx, p agent.Peer, end End) error {
	text, err := json.Marshal(end.event())
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode a reconciled end")
	}
	doc, err := rawjson.Parse(text)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "read a reconciled end")
	}
	defer doc.Release()
	ev, ok := r.newDecoder(p, tx.Now()).decode(doc.Root())
	if !ok {
		return fault.Field("task_id", "must be that of a stored task")
	}
	// Under the usual identity it would keep the worker's event, which has more details, out of the log.
	ev.ID, ev.sighting.process = nameUUID(end.ID[:]), backendReporter
	w := newIngest(r, tx, &group{peer: p})
	w.waiting = []waitingEvent{{ev: &ev, from: &preparedFrame{}}}
	if err := w.flush(); err != nil {
		return err
	}
	w.afterCommit()
	tx.AfterCommit(func() { w.report(r.obs) })
	return nil
}

// event has the form in which the engine's agent reports such an end, so that both fall into one failure group.
func (e *End) event() map[string]any {
	data := map[string]any{"reconciled": true}
	switch {
	case e.State != Failure || e.Exception == "":
	case e.Engine == "celery" && IsTraceback(e.Exception):
		data["exception"], data["exception_message"] = raisedIn(e.Exception)
		data["traceback"] = e.Exception
	default:
		data["exception"] = e.Exception
	}
	kinds := map[string]string{Success: kindSucceeded, Failure: kindFailed, Revoked: kindRevoked}
	return map[string]any{"id": e.ID, "kind": kinds[e.State], "engine": e.Engine, "task_id": e.TaskID,
		"occurred_at": rawjson.FormatTime(e.At), "data": data}
}

// raisedIn finds the exception that a traceback ends with. In a cut one it may be only the cause of a later one, so none is named.
func raisedIn(traceback string) (class, message string) {
	const unknown = "Exception" // as the agent reports a class that it cannot tell
	// Masking may have changed the length.
	if utf8.RuneCountInString(traceback) > celeryTracebackChars/2 && !strings.HasSuffix(traceback, "\n") {
		return unknown, ""
	}
	inFrames := false
	for line := range strings.Lines(traceback) {
		line = strings.TrimPrefix(strings.TrimRight(line, "\r\n"), "  | ") // the box of an exception group
		switch {
		case IsTraceback(line):
			class, message, inFrames = unknown, "", true
		case inFrames && line != "" && line[0] != ' ':
			class, message, _ = strings.Cut(line, ": ")
			inFrames = false
		}
	}
	return BareClass(class), message
}

// reconciledEnd finds the end that only the result backend has reported, and that the sighting is the worker's report of.
func (h *history) reconciledEnd(in *sighting) *step {
	for i := range h.steps {
		s := &h.steps[i]
		sameEnd := s.kind == in.kind || s.kind == stepFailed && in.kind == stepRevoked // agents reconcile both as a failure
		if sameEnd && s.onlyReconciled() && !h.restartedBetween(i, in.heard) {
			return s
		}
	}
	return nil
}

func (s *step) onlyReconciled() bool {
	return len(s.reports) == 1 && s.reports[0].process == backendReporter
}

// restartedBetween reports whether another attempt began after the end at index i and by the time.
func (h *history) restartedBetween(i int, heard int64) bool {
	c := h.dropped
	for j := range h.steps {
		s := &h.steps[j]
		c.add(s.kind)
		if j > i && s.kind == stepStarted && c.starts > c.ends && s.heard <= heard {
			return true
		}
	}
	return false
}

// addDetails gives a reconciled end the result or exception of the worker's event, without counting it again. The task keeps the
// time of its end, by which retries recognise a failure.
func (row *taskRow) addDetails(end *step, ev *ingestEvent) {
	details := ev.task
	details.At, details.Order = time.UnixMicro(end.reports[0].at).UTC(), Current
	var set Fields
	row.task, set = ProjectTask(row.task, details, details.At)
	row.set |= set
	if details.RuntimeMS != nil {
		end.runtimeMS = *details.RuntimeMS
	}
}
