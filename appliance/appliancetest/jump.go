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
	step   time.Duration // of the date alone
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
	return j.now().Add(j.step)
}

// Step sets the date by d. No time passes, and timers run on.
func (j *Jump) Step(d time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.step += d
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
		t.check()
	}
}

// NewTimer implements clock.Clock.
func (j *Jump) NewTimer(d time.Duration) clock.Timer {
	t := &jumpTimer{jump: j, fired: make(chan time.Time, 1)}
	t.Reset(d)
	return t
}

// jumpTimer has a channel of its own, which holds the value by the time a jump returns. A time.Timer that is due gets its
// value only when the runtime comes round to it, and a loop that looks sooner would report that it has nothing to do.
type jumpTimer struct {
	jump  *Jump
	fired chan time.Time
	wake  *time.Timer // calls check when the system's clock gets there
	at    time.Time
}

// C implements clock.Timer.
func (t *jumpTimer) C() <-chan time.Time { return t.fired }

// Stop implements clock.Timer.
func (t *jumpTimer) Stop() bool {
	t.jump.mu.Lock()
	defer t.jump.mu.Unlock()
	return t.disarm()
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
	return t.arm(at.Add(-t.jump.step))
}

// arm, disarm and check run under the clock's lock.
func (t *jumpTimer) arm(at time.Time) (wasArmed bool) {
	wasArmed = t.disarm()
	t.at = at
	t.jump.timers[t] = struct{}{}
	t.check()
	return wasArmed
}

// disarm takes back a value that nobody has received, as time.Timer does.
func (t *jumpTimer) disarm() (wasArmed bool) {
	_, wasArmed = t.jump.timers[t]
	delete(t.jump.timers, t)
	if t.wake != nil {
		t.wake.Stop()
	}
	select {
	case <-t.fired:
		return true
	default:
		return wasArmed
	}
}

// check fires an armed timer that is due, and otherwise waits for the rest of its time.
func (t *jumpTimer) check() {
	if _, armed := t.jump.timers[t]; !armed {
		return
	}
	now := t.jump.now()
	switch left := t.at.Sub(now); {
	case left <= 0:
		t.disarm()
		t.fired <- now
	case t.wake != nil:
		t.wake.Reset(left)
	default:
		t.wake = time.AfterFunc(left, func() {
			t.jump.mu.Lock()
			defer t.jump.mu.Unlock()
			t.check()
		})
	}
}
