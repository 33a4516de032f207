package session

import (
	"container/heap"
	"context"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
)

// sweepGrain is the shortest pause between two rounds: what comes due within it is handled together, so ten thousand
// pings spread over two seconds are a hundred rounds a second, not five thousand.
const sweepGrain = 10 * time.Millisecond

// sweep calls each session when its next time comes: ping, pong wait, idle, first message, alarm, drain, end of closing.
// It is one goroutine and one timer for all sessions. Messages do not move a session in the heap; when it comes up it looks at
// what has happened and says when to come back.
type sweep struct {
	clock clock.Clock
	epoch time.Duration
	wake  chan struct{} // the earliest time has changed

	mu   sync.Mutex
	heap dueHeap
}

func newSweep(c clock.Clock) *sweep {
	return &sweep{clock: c, epoch: c.Elapsed(), wake: make(chan struct{}, 1)}
}

// now is the time in nanoseconds since the group began, by the monotonic clock: a step of the wall clock must not end
// every session at once. It is never 0, which stands for no time.
func (w *sweep) now() int64 { return int64(w.clock.Elapsed()-w.epoch) + 1 }

// schedule brings the session up at due (a time of now) or at the time it already has, whichever is earlier.
func (w *sweep) schedule(s *Session, due int64) {
	w.mu.Lock()
	first := false
	switch {
	case s.heapPos == outOfHeap:
		// released: it will not come back
	case s.heapPos < 0:
		s.dueAt = due
		heap.Push(&w.heap, s)
		first = s.heapPos == 0
	case due < s.dueAt:
		s.dueAt = due
		heap.Fix(&w.heap, s.heapPos)
		first = s.heapPos == 0
	}
	w.mu.Unlock()
	if first {
		wake.Hint(w.wake)
	}
}

// Positions of sessions that are not in the heap.
const (
	notInHeap = -1 // may be scheduled
	outOfHeap = -2 // ended
)

// release takes the session out for good.
func (w *sweep) release(s *Session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.heapPos >= 0 {
		heap.Remove(&w.heap, s.heapPos)
	}
	s.heapPos = outOfHeap
}

// run sweeps until ctx ends. It sleeps until the earliest time, and for ever while there is none.
func (w *sweep) run(ctx context.Context) {
	loop.Loop{Clock: w.clock, Hint: w.wake, Turn: func(context.Context, bool) (next time.Time, _ error) {
		began := w.clock.Now() // from here, the next round comes early rather than late when the clock moves meanwhile
		switch pause, armed := w.round(); {
		case armed && pause > 0:
			next = began.Add(max(pause, sweepGrain))
		case armed:
			next = began
		}
		return next, nil
	}}.Run(ctx)
}

// round brings up all sessions whose time has come and returns the pause until the next.
func (w *sweep) round() (pause time.Duration, armed bool) {
	var due []*Session
	now := w.now()
	w.mu.Lock()
	for len(w.heap) > 0 && w.heap[0].dueAt <= now {
		due = append(due, heap.Pop(&w.heap).(*Session))
	}
	w.mu.Unlock()
	for _, s := range due {
		if next := s.check(now); next != 0 {
			w.schedule(s, next)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.heap) == 0 {
		return 0, false
	}
	return time.Duration(w.heap[0].dueAt - w.now()), true
}

// check does what has come due at now and returns when the session is to be looked at again, 0 for never. It runs on
// the sweep's goroutine and must not block.
func (s *Session) check(now int64) int64 {
	if due := s.closingEnds(); due != 0 {
		if now >= due {
			s.kill()
			return 0
		}
		return due
	}
	o := &s.plane.opts
	var next earliest
	if at := s.drainAt.Load(); next.passed(at, now) {
		s.Close(Draining)
		return s.closeDue.Load()
	}
	busy := s.busy.Load()
	if at := s.firstDue.Load(); next.passed(at, now) && !busy {
		s.Close(HandshakeTimeout)
		return s.closeDue.Load()
	}
	if o.IdleTimeout > 0 {
		at := s.heard.Load() + int64(o.IdleTimeout)
		if busy {
			at = max(at, now+int64(o.IdleTimeout))
		}
		if next.passed(at, now) {
			s.Close(Idle)
			return s.closeDue.Load()
		}
	}
	if o.PingInterval > 0 {
		at := s.pongDue.Load()
		if busy && at != 0 {
			at = max(at, now+int64(o.PongWait))
		}
		if next.passed(at, now) {
			s.Close(Unresponsive)
			return s.closeDue.Load()
		}
		s.maybePing(now, &next)
	}
	if next.passed(s.alarmAt.Load(), now) {
		s.alarmAt.Store(now + int64(s.ring()))
		next.passed(s.alarmAt.Load(), now)
	}
	return int64(next)
}

// SetAlarm is for a plane with times of its own. It has ring called after wait, and again after each wait that ring returns,
// which must be positive, until the session closes. ring runs on the sweep's goroutine and must not block. Call it once.
func (s *Session) SetAlarm(wait time.Duration, ring func() time.Duration) {
	w := s.plane.group.sweep
	due := w.now() + int64(wait)
	s.ring = ring
	s.alarmAt.Store(due)
	w.schedule(s, due)
}

// drainAnswerWait is how long a drain waits for the answer to a close frame: about a round trip. Everybody else waits
// for the restart meanwhile.
const drainAnswerWait = 250 * time.Millisecond

// awaitAnswer notes that the close frame is written, which in a drain brings the end forward.
func (s *Session) awaitAnswer() {
	w := s.plane.group.sweep
	s.closedAt.Store(w.now())
	w.schedule(s, s.closingEnds())
}

// closingEnds is when the socket is closed whatever the peer does; 0 while the session is not closing.
func (s *Session) closingEnds() int64 {
	at, due := s.closedAt.Load(), s.closeDue.Load()
	if at != 0 && s.drainAt.Load() != 0 {
		return min(due, at+int64(drainAnswerWait))
	}
	return due
}

// maybePing queues a ping when it is time, and starts the wait for the pong unless one runs.
func (s *Session) maybePing(now int64, next *earliest) {
	o := &s.plane.opts
	if now >= s.nextPing {
		s.nextPing += int64(o.PingInterval)
		if s.nextPing <= now { // the clock has jumped: no volley of pings to catch up
			s.nextPing = now + int64(o.PingInterval)
		}
		if s.pongDue.CompareAndSwap(0, now+int64(o.PongWait)) {
			next.passed(now+int64(o.PongWait), now)
		}
		s.Ping()
	}
	next.passed(s.nextPing, now)
}

// earliest collects the first of several future times; 0 is none.
type earliest int64

// passed reports whether at is set and reached, and otherwise counts it in.
func (e *earliest) passed(at, now int64) bool {
	if at == 0 {
		return false
	}
	if at <= now {
		return true
	}
	if *e == 0 || at < int64(*e) {
		*e = earliest(at)
	}
	return false
}

// dueHeap orders sessions by dueAt.
type dueHeap []*Session

func (h dueHeap) Len() int           { return len(h) }
func (h dueHeap) Less(i, j int) bool { return h[i].dueAt < h[j].dueAt }
func (h dueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapPos, h[j].heapPos = i, j
}

// Push is for container/heap.
func (h *dueHeap) Push(x any) {
	s := x.(*Session)
	s.heapPos = len(*h)
	*h = append(*h, s)
}

// Pop is for container/heap.
func (h *dueHeap) Pop() any {
	old := *h
	s := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	s.heapPos = notInHeap
	return s
}
