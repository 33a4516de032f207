package ingest

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// streamSaveEvery is how often a subscription stores how far it has read, and the heartbeats that changed nothing.
const streamSaveEvery = 10 * time.Second

// ErrHeldBack ends a subscription while the disk is too full for events. Unlike an agent, a broker does not keep them.
var ErrHeldBack = fault.New(fault.Unavailable, "the server is low on disk space")

// Heard is an event of the stream with the time of its arrival.
type Heard struct {
	celeryevent.Event
	Arrived time.Time
}

// Stream is one unbroken subscription to the Celery events of a project. Task events take the path of an agent's. After an error it
// must not be used again, because what it remembers may not have been stored. One caller at a time.
type Stream struct {
	r       *Router
	peer    agent.Peer
	decoder *eventDecoder
	scratch []byte
	workers map[string]*streamWorker

	began, savedAt time.Duration // by Clock.Elapsed
	heardUntil     time.Time
	problems       streamProblems
	settled        bool // the workers from before the gap have had their time to be heard

	changed        map[*streamWorker]bool   // to be stored with the next commit
	beforeGap      map[processKey]time.Time // the since of the stored processes that have not been heard again
	connections    connectionCount
	soloTaskMayRun bool      // the broker does not rule out that a worker runs a task which it has not announced
	unreportedAt   time.Time // as in Roster
}

// Subscribed records that the server listens from now on, which closes the open gap.
func (r *Router) Subscribed(ctx context.Context, projectNo int64, projectID uuid.UUID) (*Stream, error) {
	if r.opts.Backlog.Holding() {
		return nil, ErrHeldBack
	}
	now := r.opts.Clock.Now()
	s := &Stream{r: r, workers: map[string]*streamWorker{}, began: r.opts.Clock.Elapsed(), savedAt: r.opts.Clock.Elapsed(), heardUntil: now,
		changed: map[*streamWorker]bool{}, peer: agent.Peer{ProjectNo: projectNo, ProjectID: projectID, SessionStartedAt: now}}
	err := r.st.Update(ctx, "listen to Celery's events", func(tx *store.Tx) (err error) {
		s.peer.AgentNo, err = setStreamListening(tx, projectNo, now)
		if err != nil {
			return err
		}
		s.beforeGap, err = selectStreamProcesses(tx, projectNo)
		return err
	})
	s.decoder = r.newDecoder(s.peer, now)
	s.decoder.fromStream = true
	r.hub.Wake(AskWorkers{projectNo})
	return s, err
}

// Interrupted records that the server does not listen, and why. The gap begins at HeardUntil, or if that is zero at the stored time.
func (r *Router) Interrupted(ctx context.Context, projectNo int64, heardUntil time.Time, problem string) error {
	return r.st.Update(ctx, "interrupt Celery's events", func(tx *store.Tx) error {
		return task.SetStreamInterrupted(tx, projectNo, heardUntil, problem)
	})
}

// HeardUntil is the time before which all that was published has been stored.
func (s *Stream) HeardUntil() time.Time { return s.heardUntil }

// Hear stores events in their order. A heartbeat that changes nothing costs no commit.
func (s *Stream) Hear(ctx context.Context, heard []Heard) error {
	var steps []streamStep
	for i := range heard {
		e := &heard[i]
		s.problems.heardAny = true
		if e.Type.OfWorker() {
			steps = append(steps, s.workerEvent(e)...)
			continue
		}
		steps = append(steps, s.taskEvent(e)...)
		if ev, ok := s.decode(e); ok {
			steps = append(steps, streamStep{event: &ev})
		} else {
			s.Skip(celeryevent.Skipped{celeryevent.BadTaskID: 1})
		}
		if e.Type == celeryevent.TaskCancelled {
			steps = append(steps, s.abort(e))
		}
	}
	return s.store(ctx, s.r.st, steps)
}

// CaughtUp says that Hear has had all that was published before a moment, which is given by both of the clock's scales. Only then
// does the silence of a worker mean something.
func (s *Stream) CaughtUp(ctx context.Context, at time.Time, elapsed time.Duration) error {
	if err := s.weighReading(ctx); err != nil {
		return err
	}
	steps := slices.Concat(s.weighAnswers(), s.silences(at), s.saveProblems(elapsed))
	if !s.settled && elapsed-s.began >= agent.ReconnectWithin {
		s.settled = true
		steps = append(steps, streamStep{change: func(tx *store.Tx) error { return giveUpUnheardWorkers(tx, s.peer.ProjectNo) }})
		steps = append(steps, streamStep{change: func(tx *store.Tx) error { return setCountingSince(tx, s.peer.ProjectNo, s.peer.SessionStartedAt) }})
	}
	if elapsed-s.savedAt >= streamSaveEvery {
		s.savedAt = elapsed
		for _, w := range s.workers { // An agent's silence may have made an unresponsive worker offline.
			if w.unsaved || w.representative().end == agent.EndUnresponsive {
				s.changed[w] = true
			}
		}
		steps = append(steps, s.forgetEnded(at.Add(-forgetProcessAfter))...)
		steps = append(steps, streamStep{change: func(tx *store.Tx) error { return setStreamProgress(tx, s.peer.ProjectNo, at) }})
	}
	if err := s.store(ctx, s.r.lazyLane(), steps); err != nil {
		return err
	}
	s.heardUntil = at
	s.publishRoster(at)
	return nil
}

// streamStep is a task event or another change.
type streamStep struct {
	event  *ingestEvent
	change func(*store.Tx) error
}

func (s *Stream) store(ctx context.Context, lane writeLane, steps []streamStep) error {
	if len(s.changed) > 0 {
		steps = append(steps, streamStep{change: s.saveWorkers})
		defer clear(s.changed)
	}
	if len(steps) == 0 {
		return nil
	}
	if s.r.opts.Backlog.Holding() {
		return ErrHeldBack
	}
	var w *batch
	err := lane.Update(ctx, "store Celery's events", func(tx *store.Tx) error {
		w = newBatch(s.r, tx, &group{peer: s.peer})
		frame := &preparedFrame{}
		for _, step := range steps {
			if step.event != nil {
				w.waiting = append(w.waiting, waitingEvent{ev: step.event, from: frame})
				continue
			}
			if err := w.storeTasks(); err != nil {
				return err
			}
			if err := step.change(tx); err != nil {
				return err
			}
		}
		if err := w.flush(); err != nil {
			return err
		}
		w.afterCommit()
		return nil
	})
	if err == nil {
		w.report()
	}
	return err
}
