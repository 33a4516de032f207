package timeline

import (
	"context"
	"crypto/sha256"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// A stop ends a run on the server at once, but only its runner knows what became of the program. So the notice of a stop is not the
// run's outcome. That is posted when the runner reports, under a request id of the run, which keeps it from being posted twice.

const unconfirmedNotice = "It may still be working, or may have finished already."

// These follow the agent's name.
const (
	haltedNotice   = "has stopped. It may have done some or all of the work."
	unprovenNotice = "may still be working: its runner could not confirm that all its processes have ended. Check on its machine."
	finishedNotice = "had already finished when the request to stop reached it. Its reply was discarded."
	silentNotice   = "had already finished, without output, when the request to stop reached it."
)

func (r Run) outcomeID() string { return "run-outcome:" + r.ID.String() }

// postOutcome posts what became of a run. One that never started has no runner to hear from again, and needs no request id.
func (t *Timeline) postOutcome(tx *store.Tx, r Run, notice string) error {
	if err := setUnreachable(tx, r, false); err != nil {
		return err
	}
	n := NewItem{Body: r.AgentName + " " + notice}
	if r.ID != uuid.Nil {
		n.RequestID = r.outcomeID()
		sum := sha256.Sum256([]byte(n.RequestID))
		n.Digest = sum[:]
	}
	return t.postInThread(tx, r.roomNo, r.thread(), n)
}

// lateNotice words a runner's report about a run that was stopped.
func lateNotice(report room.RunReport) string {
	switch report.Reason {
	case room.RunNoOutput:
		return silentNotice
	case room.RunRefused:
		return finishedNotice
	}
	if !report.ProcessesGone {
		return unprovenNotice
	}
	return haltedNotice
}

// confirmStop posts the outcome of a stopped run whose report was just refused, and returns that refusal. Other errors pass through.
func (t *Timeline) confirmStop(ctx context.Context, refusal error, agentNo int64, id uuid.UUID, notice string) error {
	if room.RefusedCode(refusal) != room.CodeRunEnded {
		return refusal
	}
	err := t.store.Update(ctx, "room_run_end", func(tx *store.Tx) error {
		r, err := selectRun(tx, id)
		if err != nil || r.agentNo != agentNo || !r.ended || r.archived {
			return store.NoRowIsZero(err)
		}
		_, _, err = selectRequest(tx, r.roomNo, room.KindPlatform, 0, r.outcomeID())
		if posted, err := store.Found(err); posted || err != nil {
			return err
		}
		return t.postOutcome(tx, r, notice)
	})
	if err != nil {
		return err // so that the runner repeats its report
	}
	return refusal
}
