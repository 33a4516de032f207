package task

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/trend"
	"signalbox/store"
)

// A solo pool sends nothing while it runs a task, not even that it has received it, and Celery's events do not name the pool. But Redis
// shows the message as reserved. So a worker is busy, and not offline, if it fell silent just when somebody took a task without
// announcing it. It may also have died in that task, which is why the silence still has a limit.

// takenWithin is how long after a worker's last event a reading of the broker may first show the task that it took next.
const takenWithin = 25 * time.Second

// ReservedTask is a due Celery task that a worker has taken from the broker and not acknowledged.
type ReservedTask struct {
	TaskID, Name, Queue string
	ETA                 time.Time // zero: it has none
}

// reservation is a ReservedTask that a subscription follows from one reading to the next.
type reservation struct {
	ReservedTask
	seenAt time.Time // first; zero if it was there at the first reading
}

// Reserved takes a reading of the project's broker.
func (r *Router) Reserved(projectNo int64, tasks []ReservedTask) { r.reserved.Store(projectNo, tasks) }

// findBusySoloWorkers weighs the broker's latest reading, if there is a new one.
func (s *Stream) findBusySoloWorkers(ctx context.Context, now time.Time) (steps []streamStep, err error) {
	reading, isNew := s.r.reserved.LoadAndDelete(s.peer.ProjectNo)
	if !isNew {
		return nil, nil
	}
	tasks, _ := reading.([]ReservedTask)
	s.followReservations(tasks, s.r.clock.Now())
	for _, w := range s.workers {
		w.isInSoloTask, err = s.explainsSilence(ctx, w, now)
		if err != nil {
			return nil, err
		}
		if w.isInSoloTask && w.gone != "" {
			steps = append(steps, s.resumes(w)...)
		}
	}
	return steps, nil
}

func (s *Stream) followReservations(tasks []ReservedTask, now time.Time) {
	before := s.reservations
	s.reservations = make(map[string]reservation, len(tasks))
	for _, t := range tasks {
		r, isKnown := before[t.TaskID]
		if !isKnown && before != nil {
			r.seenAt = now
		}
		r.ReservedTask = t
		s.reservations[t.TaskID] = r
	}
}

// explainsSilence reports whether the worker is taken to be running a task in a solo pool.
func (s *Stream) explainsSilence(ctx context.Context, w *streamWorker, now time.Time) (explains bool, err error) {
	silence := now.Sub(w.heardAt)
	isGivenUp := w.gone == agent.EndShutdown || w.gone != "" && silence > time.Minute
	if w.isConcurrent || silence < minSilence || isGivenUp || !s.allWorkersReport() {
		return false, nil
	}
	var taken []ReservedTask
	for _, r := range s.reservations {
		// The receipt of a task that is new in this reading may still be on its way.
		if r.seenAt.Before(now) && !r.seenAt.Before(w.heardAt) && r.seenAt.Sub(w.heardAt) <= takenWithin {
			taken = append(taken, r.ReservedTask)
		}
	}
	if len(taken) == 0 {
		return false, nil
	}
	err = s.r.st.View(ctx, func(tx store.Reader) (err error) {
		for i := 0; err == nil && !explains && i < len(taken); i++ {
			explains, err = w.mayStillRun(tx, s.peer.ProjectNo, &taken[i], silence)
		}
		return err
	})
	return explains, err
}

// mayStillRun ends the patience with a task when it would count as stalling its queue, or else after maxSoloSilence.
func (w *streamWorker) mayStillRun(tx store.Reader, projectNo int64, t *ReservedTask, silence time.Duration) (bool, error) {
	head, err := findTask(tx, projectNo, streamEngine, t.TaskID)
	if err != nil || !w.mayHaveStarted(t, &head) {
		return false, err
	}
	if silence < StallAfter {
		return true, nil
	}
	longest, err := trend.LongestRuns(tx, projectNo, []string{t.Name})
	if err != nil {
		return false, err
	}
	if silence < allowedRun(longest[t.Name])+missingGrace {
		return true, nil
	}
	queues, err := listQueues(tx, projectNo, FleetQuery{Engine: streamEngine, Name: t.Queue, Limit: 1})
	holdsUpOthers := slices.ContainsFunc(queues, func(q Queue) bool { return q.standsStill(tx.Now()) })
	return !holdsUpOthers && silence < maxSoloSilence, err
}

// mayHaveStarted is false for a task that events account for. One with an ETA was announced when it was received.
func (w *streamWorker) mayHaveStarted(t *ReservedTask, head *Head) bool {
	if head.State == Started || Terminal(head.State) {
		return false
	}
	h := historyOf(streamEngine, head)
	receipt := h.last(func(s *step) bool { return s.kind == stepReceived })
	if c := h.counts(); receipt == nil || c.receipts <= c.attempts() {
		return true
	}
	return receipt.worker == w.name && t.ETA.Sub(w.sentAt).Abs() < minSilence
}
