// Package looptest lets a test wait until background work has caught up with its clock. It does what synctest.Wait does, for
// code that uses real sockets and so cannot run in a bubble.
package looptest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
)

// Tracker is a clock that knows which of the goroutines started through loop.Track are busy.
type Tracker struct {
	clock.Clock

	settling sync.Mutex    // one Settle at a time
	progress chan struct{} // hints Settle that a worker is no longer busy

	mu          sync.Mutex
	workers     map[*worker]struct{}
	byGoroutine map[string]*worker
	poll        chan struct{} // closed and replaced to make all waiting workers check their channels
	rounds      int           // how often a worker has stopped being busy
}

var _ loop.Tracker = (*Tracker)(nil)

type worker struct {
	name     string
	idle     bool
	answered chan struct{} // the poll in which it found nothing to do; nil while it works
}

// NewTracker returns a tracker that tells the time of c.
func NewTracker(c clock.Clock) *Tracker {
	return &Tracker{Clock: c, progress: make(chan struct{}, 1), workers: map[*worker]struct{}{}, byGoroutine: map[string]*worker{},
		poll: make(chan struct{})}
}

// Track implements loop.Tracker.
func (t *Tracker) Track(name string, work func()) func() {
	w := &worker{name: name}
	t.update(func() { t.workers[w] = struct{}{} })
	return func() {
		id := goroutineID()
		t.update(func() { t.byGoroutine[id] = w })
		defer t.update(func() {
			delete(t.workers, w)
			delete(t.byGoroutine, id)
			t.rounds++
		})
		work()
	}
}

// Idle implements loop.Tracker.
func (t *Tracker) Idle() (resume func()) {
	w := t.endRound()
	t.update(func() { w.idle = true })
	return func() { t.update(func() { w.idle = false }) }
}

// Wait implements loop.Tracker. Only the worker itself can tell that nothing waits for it: a value that is sent to a blocked
// receiver never shows in the channel.
func (t *Tracker) Wait(ctx context.Context, due <-chan time.Time, hint, otherHint <-chan struct{}) (timed bool) {
	w := t.endRound()
	defer t.update(func() { w.answered = nil })
	for {
		t.mu.Lock()
		poll := t.poll
		t.mu.Unlock()
		select {
		case <-due:
			return true
		case <-hint:
		case <-otherHint:
		case <-ctx.Done():
		default:
			t.update(func() { w.answered = poll })
			select {
			case <-poll:
				continue
			case <-due:
				return true
			case <-hint:
			case <-otherHint:
			case <-ctx.Done():
			}
		}
		return false
	}
}

// endRound returns the calling goroutine's worker. An untracked goroutine gets one that Settle does not know.
func (t *Tracker) endRound() *worker {
	id := goroutineID()
	t.mu.Lock()
	defer t.mu.Unlock()
	w, ok := t.byGoroutine[id]
	if !ok {
		return &worker{}
	}
	t.rounds++
	return w
}

func (t *Tracker) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	wake.Hint(t.progress)
}

// maxPolls lets Settle return while clients keep the loops busy. Each poll follows a chain of hints at least one loop further.
const maxPolls = 8

// Settle returns when the work that is due or hinted has finished its round, and so has the work that this hinted in turn.
// When ctx ends first, the error names the work that is still busy.
func (t *Tracker) Settle(ctx context.Context) error {
	t.settling.Lock()
	defer t.settling.Unlock()
	for range maxPolls {
		var before int
		t.update(func() {
			before = t.rounds
			close(t.poll)
			t.poll = make(chan struct{})
		})
		busy, rounds := t.state()
		for len(busy) > 0 {
			select {
			case <-t.progress:
			case <-ctx.Done():
				slices.Sort(busy)
				return fmt.Errorf("background work is still busy, or waits without loop.Wait or loop.Idle: %s", strings.Join(busy, ", "))
			}
			busy, rounds = t.state()
		}
		if rounds == before {
			break
		}
	}
	return nil
}

func (t *Tracker) state() (busy []string, rounds int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for w := range t.workers {
		if !w.idle && w.answered != t.poll {
			busy = append(busy, w.name)
		}
	}
	return busy, t.rounds
}

// goroutineID tells a loop from the goroutines that it starts. A context value cannot, because they inherit its context.
func goroutineID() string {
	var header [32]byte // "goroutine 17 [running]:"
	n := runtime.Stack(header[:], false)
	return strings.Fields(string(header[:n]))[1]
}
