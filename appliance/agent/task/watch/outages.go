package watch

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// OutageWatch marks the workers that stay down, and the queues that stay without a worker, for longer than a grace period.
type OutageWatch struct {
	st      store.Lane
	clock   clock.Clock
	grace   time.Duration
	backlog *task.Backlog
	start   time.Duration
	// unserved has, by project and queue, the elapsed time at which the queue was first found unserved. No stored time says that,
	// because a queue also becomes unserved when it gets its first task.
	unserved map[int64]map[uuid.UUID]time.Duration
}

// NewOutageWatch makes an OutageWatch, at the server's start.
func NewOutageWatch(st store.Lane, c clock.Clock, grace time.Duration, b *task.Backlog) *OutageWatch {
	return &OutageWatch{st: st, clock: c, grace: grace, backlog: b, start: c.Elapsed(),
		unserved: map[int64]map[uuid.UUID]time.Duration{}}
}

// Check examines all projects once and returns how many changes it stored. One caller at a time.
func (o *OutageWatch) Check(ctx context.Context) (n int, err error) {
	projects, err := store.Get(ctx, o.st, task.SelectRetention)
	if err != nil {
		return 0, err
	}
	for _, p := range projects {
		changes, err := store.Get(ctx, o.st, func(tx store.Reader) ([]outageChange, error) { return o.changes(tx, p.ProjectNo) })
		if err == nil && len(changes) > 0 {
			err = o.st.Update(ctx, "worker outages", func(tx *store.Tx) (err error) {
				changes, err = o.changes(tx, p.ProjectNo) // a worker may have come back since the snapshot
				for i := 0; err == nil && i < len(changes); i++ {
					err = changes[i](tx)
				}
				return err
			})
		}
		if err != nil {
			return n, err
		}
		n += len(changes)
	}
	return n, nil
}

type outageChange func(*store.Tx) error

func (o *OutageWatch) changes(tx store.Reader, projectNo int64) ([]outageChange, error) {
	settled := o.clock.Elapsed()-o.start >= o.grace // after a start, everybody gets the whole grace to come back
	changes, err := o.workerChanges(tx, projectNo, settled)
	if err != nil || !settled {
		return changes, err
	}
	more, err := o.queueChanges(tx, projectNo)
	return append(changes, more...), err
}

func (o *OutageWatch) workerChanges(tx store.Reader, projectNo int64, settled bool) (changes []outageChange, err error) {
	fleet, err := selectFleet(tx, projectNo)
	if err != nil {
		return nil, err
	}
	replaced := map[uuid.UUID]bool{}
	for _, s := range successions(fleet, tx.Now()) {
		replaced[s.old.id] = true
		changes = append(changes, func(tx *store.Tx) error { return setWorkerReplaced(tx, s) })
	}
	down, err := DownWorkers(tx, projectNo)
	if err != nil || !settled {
		return changes, err
	}
	for _, w := range down {
		if w.IsConfirmedDown || replaced[w.ID] {
			continue
		}
		isDue, err := IsOutage(&w, tx, o.grace)
		if err != nil {
			return nil, err
		}
		mayBeUnheard, err := mayBeBackUnheard(&w, tx, projectNo, o.grace)
		if err != nil {
			return nil, err
		}
		if isDue && !mayBeUnheard {
			changes = append(changes, func(tx *store.Tx) error { return confirmDown(tx, w.ID) })
		}
	}
	return changes, nil
}

// mayBeBackUnheard reports whether a silent worker, or its successor, still has time to be heard after a gap in Celery's events.
func mayBeBackUnheard(w *task.Worker, tx store.Reader, projectNo int64, grace time.Duration) (bool, error) {
	if !w.ByStream || w.OfflineReason == agent.EndConnectionLost {
		return false, nil
	}
	gap, err := task.GapAfter(tx, projectNo, *w.OfflineSince)
	if err != nil || gap == nil {
		return false, err
	}
	stream, err := task.SelectStream(tx, projectNo)
	listened := tx.Now().Sub(stream.Since)
	return stream.State != task.StreamListening || listened >= 0 && listened < max(grace, agent.ReconnectWithin), err
}

// IsOutage reports whether a worker that is down has had its time to come back or be replaced.
func IsOutage(w *task.Worker, tx store.Reader, grace time.Duration) (bool, error) {
	away := tx.Now().Sub(*w.OfflineSince)
	switch {
	case away < 0, away >= grace+min(grace, introduceWithin): // after the clock was set back, better early than never
		return true, nil
	case away < grace:
		return false, nil
	}
	waits, err := hasUnknownNewcomer(tx, w)
	return !waits, err
}

func (o *OutageWatch) queueChanges(tx store.Reader, projectNo int64) (changes []outageChange, err error) {
	queues, unknown, err := surveyQueues(tx, projectNo, o.backlog)
	if err != nil {
		return nil, err
	}
	confirmed, err := ConfirmedUnserved(tx, projectNo)
	if err != nil {
		return nil, err
	}
	for _, id := range unknown {
		delete(confirmed, id) // an outage has not ended just because nobody sees it
	}
	now, since := o.clock.Elapsed(), map[uuid.UUID]time.Duration{}
	for _, q := range queues {
		first, known := o.unserved[projectNo][q.ID]
		if !known {
			first = now
		}
		since[q.ID] = first
		// A worker may have come and gone between two checks.
		if away := tx.Now().Sub(q.Since); !confirmed[q.ID] && now-first >= o.grace && (away >= o.grace || away < 0) {
			changes = append(changes, func(tx *store.Tx) error { return confirmUnserved(tx, q.ID, true) })
		}
		delete(confirmed, q.ID)
	}
	o.unserved[projectNo] = since
	for id := range confirmed {
		changes = append(changes, func(tx *store.Tx) error { return confirmUnserved(tx, id, false) })
	}
	return changes, nil
}
