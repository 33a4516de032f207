package ingest

import (
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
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
	ev.ID, ev.sighting.Process = task.NameUUID(end.ID[:]), history.BackendReporter
	w := newBatch(r, tx, &group{peer: p})
	w.waiting = []waitingEvent{{ev: &ev, from: &preparedFrame{}}}
	if err := w.flush(); err != nil {
		return err
	}
	w.afterCommit()
	tx.AfterCommit(w.report)
	return nil
}

// event has the form in which the engine's agent reports such an end, so that both fall into one failure group.
func (e *End) event() map[string]any {
	data := map[string]any{"reconciled": true}
	switch {
	case e.State != task.Failure || e.Exception == "":
	case e.Engine == "celery" && task.IsTraceback(e.Exception):
		data["exception"], data["exception_message"] = raisedIn(e.Exception)
		data["traceback"] = e.Exception
	default:
		data["exception"] = e.Exception
	}
	kinds := map[string]string{task.Success: task.KindSucceeded, task.Failure: task.KindFailed, task.Revoked: task.KindRevoked}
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
		case task.IsTraceback(line):
			class, message, inFrames = unknown, "", true
		case inFrames && line != "" && line[0] != ' ':
			class, message, _ = strings.Cut(line, ": ")
			inFrames = false
		}
	}
	return task.BareClass(class), message
}

// addDetails gives a reconciled end the result or exception of the worker's event, without counting it again. The task keeps the
// time of its end, by which retries recognise a failure.
func (row *taskRow) addDetails(end *history.Step, ev *ingestEvent) {
	details := ev.task
	details.At, details.Order = time.UnixMicro(end.Reports[0].At).UTC(), Current
	row.project(details, details.At)
	if details.RuntimeMS != nil {
		end.RuntimeMS = *details.RuntimeMS
	}
}
