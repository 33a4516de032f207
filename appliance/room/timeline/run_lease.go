package timeline

import (
	"context"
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

// runLeases counts the sweeps since the runner of each run last listed it.
type runLeases struct {
	mu     sync.Mutex
	missed map[uuid.UUID]int
}

func (l *runLeases) renew(id uuid.UUID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.missed, id)
}

func (l *runLeases) sweep(running []Run) (expired []Run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	missed := make(map[uuid.UUID]int, len(running))
	for _, r := range running {
		if missed[r.ID] = l.missed[r.ID] + 1; missed[r.ID] >= leaseSweeps {
			expired = append(expired, r)
		}
	}
	l.missed = missed
	return expired
}

// SweepRuns reports the runs whose lease has expired as interrupted, and returns how many. Call it every RunSweepEvery.
func (t *Timeline) SweepRuns(ctx context.Context) (int, error) {
	var running []Run
	err := t.store.View(ctx, func(tx store.Reader) (err error) {
		running, err = selectRunning(tx)
		return err
	})
	if err != nil {
		return 0, err
	}
	expired := t.leases.sweep(running)
	for i, r := range expired {
		err := t.failRun(ctx, r.agentNo, room.RunReport{ID: r.ID, Reason: room.RunInterrupted})
		if err != nil && room.RefusedCode(err) != room.CodeRunEnded {
			return i, err
		}
	}
	return len(expired), nil
}
