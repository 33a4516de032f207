package task

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// Redis keeps a task reserved for a worker that has dropped it, until the visibility timeout ends. A subscription marks such a task as
// overdue. Unlike a dropped one, it is known to be in the broker, and will run. Any later event voids the mark.

// overdueWatch follows the reserved tasks that nothing is known to hold back.
type overdueWatch struct {
	checkedAt time.Duration       // by Clock.Elapsed
	suspects  map[int64]suspicion // by task number
	isInDoubt bool                // see weighUnannounced
}

// findOverdue returns the steps that mark the tasks which have become overdue.
func (s *Stream) findOverdue(ctx context.Context, elapsed time.Duration) (steps []streamStep, err error) {
	if elapsed-s.overdue.checkedAt < searchEvery {
		return nil, nil
	}
	before := s.overdue.suspects
	s.overdue = overdueWatch{checkedAt: elapsed, suspects: map[int64]suspicion{}}
	// A worker without task events may have taken a returned task unheard.
	if len(s.reservations) == 0 || !s.allWorkersReport() || s.r.backlog.Pending() {
		return nil, nil
	}
	var found []heldTask
	err = s.r.st.View(ctx, func(tx store.Reader) error {
		if found, s.overdue.isInDoubt, err = s.weighUnannounced(tx); err != nil {
			return err
		}
		held, err := selectReserved(tx, s.peer.ProjectNo, keysOf(s.reservations), tx.Now().Add(-searchEvery))
		if err != nil || len(held) == 0 {
			return err
		}
		workers, err := loadHolders(tx, s.peer.ProjectNo)
		if err != nil {
			return err
		}
		suspects, err := workers.unexplained(tx, held)
		for _, t := range suspects {
			s.overdue.suspects[t.no] = before[t.no].renewed(&t, tx.Now())
			if s.isOverdue(&t, &workers, tx.Now()) {
				found = append(found, t)
			}
		}
		return err
	})
	for part := range slices.Chunk(found, settledAtOnce) {
		steps = append(steps, streamStep{change: func(tx *store.Tx) error { return markHeld(tx, part, overdueMark) }})
	}
	return steps, err
}

func (s *Stream) isOverdue(t *heldTask, workers *holders, now time.Time) bool {
	ripeAt := s.overdue.suspects[t.no].ripeAt()
	soloPoolMayRunIt := now.Sub(s.soloTaskAt).Abs() < time.Minute // It announces a receipt only when the task has ended.
	switch {
	case t.shutdown != nil: // A shutdown that does not end is reported as such.
		return false
	case t.isHolderGone && !soloPoolMayRunIt:
		return now.After(ripeAt)
	}
	return workers.havePassed(t, ripeAt)
}

// UnannouncedWarning is for an overdue task that no worker has reported receiving.
const UnannouncedWarning = "A solo pool reports a task only when it has ended, so part of the work may have been done."

// overdue explains a task that has that mark.
func (e *explanation) overdue() {
	e.conclude(WaitsForWorker, "It is overdue: Redis keeps it reserved for a worker%s that has ended or lost its connection.", e.holder.name)
	if e.Task.State == Pending {
		e.say("%s", UnannouncedWarning)
	}
	e.say("Redis delivers it again after Celery's `visibility_timeout`: with the default of an hour, by about %s.",
		RedeliveredBy(later(optional.Value(e.Task.ReceivedAt), e.Task.UpdatedAt)))
	e.Advice = "Wait for that. Do not retry it or send it again, or it will run twice."
}
