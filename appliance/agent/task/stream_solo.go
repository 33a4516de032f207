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
// announcing it. RabbitMQ shows less: that a task was sent and not received, and that its queue has kept its consumers.
// The worker may also have died in that task. Unless the broker shows its connection closing, only a limit on the silence finds that.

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

// Consumption is what one reading of a broker shows of the workers.
type Consumption struct {
	Reserved    []ReservedTask     // on Redis
	Connections []BrokerConnection // on Redis; nil: not known
	Consumers   map[string]int64   // on RabbitMQ, by queue
}

// Consumed takes a reading of the project's broker.
func (r *Router) Consumed(projectNo int64, c Consumption) { r.consumption.Store(projectNo, c) }

// weighReading finds what the broker's latest reading says of silent workers, if there is a new one.
func (s *Stream) weighReading(ctx context.Context, now time.Time) (steps []streamStep, err error) {
	reading, isNew := s.r.consumption.LoadAndDelete(s.peer.ProjectNo)
	if !isNew {
		return nil, nil
	}
	c, _ := reading.(Consumption)
	s.followReservations(c.Reserved, s.r.clock.Now())
	s.consumers.follow(c, s.r.clock.Now())
	s.publishers.follow(c, s.r.clock.Now())
	steps = s.finishShutdowns(now)
	for _, w := range s.workers {
		if w.mayBeInSoloTask(now) && s.consumers.showEndOf(w.heardAt, now) {
			w.isInSoloTask = false
			s.ended.add(w)
			if w.gone == "" {
				steps = append(steps, s.loses(w, agent.EndConnectionLost)...)
			}
			continue
		}
		w.isInSoloTask, err = s.explainsSilence(ctx, w, now)
		if err != nil {
			return nil, err
		}
		if w.isInSoloTask {
			s.soloTaskAt = now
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

// mayBeInSoloTask reports whether the worker is silent, and nothing has settled yet that it is gone.
func (w *streamWorker) mayBeInSoloTask(now time.Time) bool {
	silence := now.Sub(w.heardAt)
	isGivenUp := w.gone != "" && (w.gone != agent.EndNoHeartbeat || silence > time.Minute)
	return !w.isConcurrent && silence >= minSilence && !isGivenUp
}

// explainsSilence reports whether the worker is taken to be running a task in a solo pool.
func (s *Stream) explainsSilence(ctx context.Context, w *streamWorker, now time.Time) (explains bool, err error) {
	silence := now.Sub(w.heardAt)
	if !w.mayBeInSoloTask(now) || !s.allWorkersReport() {
		return false, nil
	}
	var taken []ReservedTask
	for _, r := range s.reservations {
		// The receipt of a task that is new in this reading may still be on its way.
		if r.seenAt.Before(now) && r.followsSilence(w.heardAt) {
			taken = append(taken, r.ReservedTask)
		}
	}
	served := s.consumers.queuesServedSince(w.heardAt)
	if len(taken)+len(served) == 0 {
		return false, nil
	}
	err = s.r.st.View(ctx, func(tx store.Reader) (err error) {
		if len(served) > 0 {
			taken, err = selectUnreceived(tx, s.peer.ProjectNo, served, w.heardAt.Add(w.interval+countMargin))
		}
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

// soloPoolMayHold reports whether a task that has left the queue may be with a solo pool, which announces it only when it has ended.
// Between two tasks, such a worker is heard for a moment.
func (s *Stream) soloPoolMayHold(q *Queue, now time.Time) bool {
	return q != nil && q.ReservedCount == nil && now.Sub(s.soloTaskAt).Abs() < time.Minute
}
