package task

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// Celery's events show a worker as offline from the beginning of its warm shutdown. But until its last task has ended, the process
// keeps the results of the others and all that it has prefetched. So one task that hangs holds up the rest for good.
// The marks of the running tasks are the record of such a process. They outlast the server, and a successor under the same name.

// Shutdown is a process without an agent that has begun to shut down, and has not been seen to end.
type Shutdown struct {
	Worker     string
	Since      time.Time
	Prefetched int64 // tasks that have been due for StallAfter; set by weighShutdowns

	running []RunningTask // the oldest first
	isLate  bool          // each of them has had its time
	process deadProcess
}

type shutdowns []*Shutdown

// isStuck reports whether the shutdown has kept tasks waiting for longer than a deploy should.
func (s *Shutdown) isStuck(now time.Time) bool {
	return s.Prefetched > 0 && now.Sub(s.Since) >= StallAfter
}

func loadShutdowns(tx store.Reader, projectNo int64) (shutdowns, error) {
	all, err := selectShutdowns(tx, projectNo)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		runs := currentRuns{now: tx.Now()}
		if runs.usual, err = trend.UsualRuns(tx, projectNo, namesOf(s.running)); err != nil {
			return nil, err
		}
		s.isLate = !slices.ContainsFunc(s.running, runs.isOnTime)
		s.process = deadProcess{worker: s.Worker, stoppedAt: s.Since, lostAt: s.Since, isStopping: true}
		if s.process.heldUntil, err = deadUntil(tx, projectNo, s.Worker); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// weighShutdowns also counts what the late ones have prefetched.
func weighShutdowns(tx store.Reader, projectNo int64) (shutdowns, error) {
	all, err := loadShutdowns(tx, projectNo)
	if err != nil || !slices.ContainsFunc(all, func(s *Shutdown) bool { return s.isLate }) {
		return all, err
	}
	held, err := tasksDueFor(tx, projectNo, StallAfter)
	if err != nil {
		return nil, err
	}
	queues, err := queuesSeenSince(tx, projectNo, tx.Now().Add(-outageShown))
	if err != nil {
		return nil, err
	}
	for _, t := range held {
		s := all.holderOf(historyOf(streamEngine, &Head{History: t.history}))
		if s == nil || !s.isLate {
			continue
		}
		isHeld, isCounted := countsShowHeld(queues, t.queue, true)
		if !isCounted { // The shutdown may have ended in a gap.
			gap, err := gapAfter(tx, projectNo, t.updatedAt)
			if err != nil {
				return nil, err
			}
			isHeld = gap == nil
		}
		if isHeld {
			s.Prefetched++
		}
	}
	return all, nil
}

// stuckShutdownTasks returns the ids of the Celery tasks that stuck shutdowns wait for.
func stuckShutdownTasks(tx store.Reader, projectNo int64) (map[string]bool, error) {
	all, err := weighShutdowns(tx, projectNo)
	ids := map[string]bool{}
	for _, s := range all {
		for _, t := range s.running {
			ids[t.TaskID] = s.isStuck(tx.Now())
		}
	}
	return ids, err
}

// countsShowHeld reports whether workers hold any such task of the queue, or of any queue for "", and whether the broker counts those.
func countsShowHeld(queues []Queue, name string, isDue bool) (isHeld, isCounted bool) {
	for _, q := range queues {
		if q.showsEveryTake() && (name == "" || name == q.Name) {
			isCounted = true
			isHeld = isHeld || *q.ReservedCount > 0 || !isDue && optional.Value(q.ScheduledCount) > 0
		}
	}
	return isHeld, isCounted
}

// holderOf returns the one that has received a task last; nil if none has.
func (all shutdowns) holderOf(steps *history) *Shutdown {
	return all.find(func(s *Shutdown) bool { return s.process.hasReceived(steps) })
}

// running returns the one that waits for a task; nil if none does.
func (all shutdowns) running(id uuid.UUID) *Shutdown {
	return all.find(func(s *Shutdown) bool {
		return slices.ContainsFunc(s.running, func(t RunningTask) bool { return t.ID == id })
	})
}

func (all shutdowns) find(matches func(*Shutdown) bool) *Shutdown {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}
