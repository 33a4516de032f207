package timeline

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// A lease counts sweeps, not time, so that it does not run out while the server is down or stalled.
const (
	RunSweepEvery = 30 * time.Second
	leaseSweeps   = 3
)

// An expired lease shows only that contact is lost. So the run stays open, and its runner can still report what became of it.
const contactLostNotice = "Contact with the runner of %s was lost. The work may have finished or may still be running. " +
	"Wait for the runner to come back, or check what was done before you ask again."

// runLeases counts the sweeps since the runner of each run last listed it.
type runLeases struct {
	mu     sync.Mutex
	missed map[uuid.UUID]int
	polled map[int64]bool // the agents whose runners have polled since the last sweep

	held map[int64][]uuid.UUID // by agent, the known runs that its runner has had most recently, oldest first
}

// wasHeld distinguishes a run that was deleted, as with its room, from one that a restore has lost. A restore
// restarts the server, which has then never known the run.
func (l *runLeases) wasHeld(agentNo int64, id uuid.UUID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.held[agentNo], id)
}

func (l *runLeases) renew(id uuid.UUID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.missed, id)
}

func (l *runLeases) notePoll(agentNo int64, held []uuid.UUID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.polled[agentNo] = true
	for _, id := range held {
		others := slices.DeleteFunc(l.held[agentNo], func(other uuid.UUID) bool { return other == id })
		if len(others) > MaxRunning {
			others = others[1:]
		}
		l.held[agentNo] = append(others, id)
	}
}

// sweep returns the runs whose lease has expired, and the agents whose runners are in contact.
func (l *runLeases) sweep(running []order) (expired []order, polled map[int64]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	missed := make(map[uuid.UUID]int, len(running))
	for _, r := range running {
		missed[r.ID] = l.missed[r.ID] + 1
		if missed[r.ID] >= leaseSweeps && !r.Unreachable {
			expired = append(expired, r)
		}
	}
	polled = l.polled
	l.missed = missed
	l.polled = map[int64]bool{}
	return expired, polled
}

// SweepRuns posts a notice for each run whose lease has expired, and returns how many. Call it every RunSweepEvery.
func (t *Timeline) SweepRuns(ctx context.Context) (int, error) {
	running, err := store.Get(ctx, t.store, selectRuns)
	if err != nil {
		return 0, err
	}
	expired, polled := t.leases.sweep(running)
	for i, r := range expired {
		err := t.store.Update(ctx, "room_run_contact", func(tx *store.Tx) error { return t.expireLease(tx, r.AgentNo, r.ID, polled[r.AgentNo]) })
		if err != nil && room.RefusedCode(err) != room.CodeRunEnded {
			return i, err
		}
	}
	return len(expired), nil
}

// expireLease ends a run only if its runner is in contact, and so has shown that it does not have the run.
func (t *Timeline) expireLease(tx *store.Tx, agentNo int64, id uuid.UUID, inContact bool) error {
	o, err := openRun(tx, agentNo, id)
	if err != nil {
		return err
	}
	if inContact {
		return t.abort(tx, &o, room.ReasonNoResult)
	}
	o.Unreachable = true
	if err := t.save(tx, &o); err != nil {
		return err
	}
	return t.postInThread(tx, o.RoomNo, o.thread(), fmt.Sprintf(contactLostNotice, o.AgentName))
}
