package appliancetest

import (
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
)

// Jump is the system's clock, ahead of it by as much as a test has jumped. Its timers come due when that much time has
// passed, by itself or by a jump. It is safe for concurrent use.
type Jump struct {
	server *Server // set by WithClock

	mu     sync.Mutex
	ahead  time.Duration
	timers map[*jumpTimer]struct{}
}

var _ clock.Clock = (*Jump)(nil)

// NewJump returns a clock that is ahead of the system's.
func NewJump(ahead time.Duration) *Jump {
	return &Jump{ahead: ahead, timers: map[*jumpTimer]struct{}{}}
}

// Now implements clock.Clock.
func (j *Jump) Now() time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.now()
}

func (j *Jump) now() time.Time { return time.Now().UTC().Add(j.ahead) }

// Elapsed implements clock.Clock: a jump is time that passes.
func (j *Jump) Elapsed() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return clock.System().Elapsed() + j.ahead
}

// By moves the clock. Timers that come due by it fire at once. A server's clock waits as FakeClock.Advance does.
func (j *Jump) By(d time.Duration) {
	if j.server != nil {
		j.server.t.Helper()
		j.server.settle()
		defer j.server.settle()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ahead += d
	for t := range j.timers {
		if t.timer.Stop() { // one that has been received from stays as it is
			t.timer.Reset(t.at.Sub(j.now()))
		} else {
			delete(j.timers, t)
		}
	}
}

// NewTimer implements clock.Clock.
func (j *Jump) NewTimer(d time.Duration) clock.Timer {
	j.mu.Lock()
	defer j.mu.Unlock()
	t := &jumpTimer{jump: j, timer: time.NewTimer(d), at: j.now().Add(d)}
	j.sweep()
	j.timers[t] = struct{}{}
	return t
}

// sweep forgets timers that fired long ago, so that a long test does not collect them.
func (j *Jump) sweep() {
	if len(j.timers)&1023 != 1023 {
		return
	}
	for t := range j.timers {
		if j.now().Sub(t.at) > time.Minute {
			delete(j.timers, t)
		}
	}
}

type jumpTimer struct {
	jump  *Jump
	timer *time.Timer
	at    time.Time
}

// C implements clock.Timer.
func (t *jumpTimer) C() <-chan time.Time { return t.timer.C }

// Stop implements clock.Timer.
func (t *jumpTimer) Stop() bool {
	t.jump.mu.Lock()
	defer t.jump.mu.Unlock()
	delete(t.jump.timers, t)
	return t.timer.Stop()
}

// Reset implements clock.Timer.
func (t *jumpTimer) Reset(d time.Duration) bool {
	t.jump.mu.Lock()
	defer t.jump.mu.Unlock()
	return t.arm(t.jump.now().Add(d))
}

// ResetAt implements clock.Timer.
func (t *jumpTimer) ResetAt(at time.Time) bool {
	t.jump.mu.Lock()
	defer t.jump.mu.Unlock()
	return t.arm(at)
}

// arm runs under the clock's lock.
func (t *jumpTimer) arm(at time.Time) bool {
	t.at = at
	t.jump.timers[t] = struct{}{}
	return t.timer.Reset(at.Sub(t.jump.now()))
}
