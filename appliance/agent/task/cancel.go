package task

import (
	"fmt"
	"time"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// MaxCancelRepeats is how often the server sends a user's cancel again.
const MaxCancelRepeats = 20

// CancelCaveat says why a waiting task of the engine may run despite a cancel; "" if nothing is known.
func CancelCaveat(engineName string) string {
	if engineName != engine.Celery {
		return ""
	}
	return "the task can still run if the workers restart and it is due at once, unless they run with --statedb"
}

// RevokedIDCaveat says what a cancel of an ended task leaves behind in the engine's workers; "" if nothing is known.
func RevokedIDCaveat(engineName string) string {
	if engineName != engine.Celery {
		return ""
	}
	return "the workers now remember the id as revoked, and discard the task if it is sent again under this id"
}

// Cancel is a user's latest completed cancel of a task; zero if there is none, or a retry has put the same task back since.
type Cancel struct {
	CommandNo   int64
	AgentNo     int64
	CompletedAt time.Time
	Repeats     int // that the server has issued since
}

// Receipt says that a worker has taken a waiting task from its queue.
type Receipt struct {
	Engine, TaskID string
	At             time.Time // on the server's clock
	AgentNo        int64     // 0: Celery's event stream has reported it
}

// ReceiptHook gets the receipts of a project that has cancels, in the transaction that stores their events.
type ReceiptHook func(tx *store.Tx, projectNo int64, receipts []Receipt) error

// note says what came of the cancel; "" without one.
func (c Cancel) note(t *Task) string {
	if c.CommandNo == 0 {
		return ""
	}
	at := atTime(&c.CompletedAt)
	startedSince := t.StartedAt != nil && t.StartedAt.After(c.CompletedAt)
	stoppedByIt := t.State == Revoked && c.Repeats == 0 // so a later start is only another clock's
	var text string
	switch {
	case t.State == Success, startedSince && !stoppedByIt:
		text = fmt.Sprintf("It ran although it was cancelled%s.", at)
	case !IsWaiting(t.State):
		text = fmt.Sprintf("A command to cancel it completed%s.", at)
	case CancelCaveat(t.Engine) != "":
		text = fmt.Sprintf("It was cancelled%s, but %s.", at, CancelCaveat(t.Engine))
	default:
		text = fmt.Sprintf("It was cancelled%s, but no worker has reported that yet.", at)
	}
	if c.Repeats > 0 {
		text += fmt.Sprintf(" A worker received it afterwards, so Signalbox sent the cancel again (%s).", human.Count(c.Repeats, "time"))
	}
	if c.Repeats >= MaxCancelRepeats && IsWaiting(t.State) {
		text += " It will not be sent again unless you cancel the task once more."
	}
	return text
}

// IsWaiting reports whether a task in this state has yet to start its next attempt.
func IsWaiting(state string) bool { return state == Pending || state == Received || state == Retry }

// reportReceipts passes on the new receipts of Celery tasks that still wait. A worker that knows of a cancel discards the task without
// a receipt, so each one shows a worker that does not.
func (w *ingest) reportReceipts() error {
	var receipts []Receipt
	for _, ev := range w.applied {
		isNew := ev.verdict.happened || ev.verdict.joined
		if ev.Kind != kindReceived || ev.Engine != engine.Celery || !isNew {
			continue
		}
		row := w.tasks[taskKey{ev.Engine, ev.TaskID}]
		if row == nil || !IsWaiting(row.task.State) {
			continue
		}
		r := Receipt{Engine: ev.Engine, TaskID: ev.TaskID, At: time.UnixMicro(ev.sighting.heard)}
		if !ev.fromStream {
			r.AgentNo = ev.AgentNo
		}
		receipts = append(receipts, r)
	}
	if len(receipts) == 0 || w.r.receipts == nil {
		return nil
	}
	projectNo := w.g.peer.ProjectNo
	found, err := hasCancels(w.tx, projectNo) // spares most projects a query for each task
	if err != nil || !found {
		return err
	}
	return w.r.receipts(w.tx, projectNo, receipts)
}
