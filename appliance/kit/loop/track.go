package loop

import (
	"context"
	"time"

	"signalbox/appliance/kit/clock"
)

// Tracker is a clock that follows background work, so that a test can wait until the work has caught up with the time.
// Package looptest implements it. With any other clock, Track and Idle do nothing.
type Tracker interface {
	clock.Clock
	Track(name string, work func()) func()
	Idle() (resume func())
	Wait(ctx context.Context, due <-chan time.Time, hint, otherHint <-chan struct{}) (timed bool)
}

// Track wraps work that is about to get a goroutine of its own; the result must be called once. The work counts as busy from
// now on, except while it waits through this package.
func Track(c clock.Clock, name string, work func()) func() {
	if t, ok := c.(Tracker); ok {
		return t.Track(name, work)
	}
	return work
}

// Idle says that until resume, the calling goroutine waits for something that the clock does not bring, such as a peer's response.
func Idle(c clock.Clock) (resume func()) {
	if t, ok := c.(Tracker); ok {
		return t.Idle()
	}
	return func() {}
}

// Wait blocks until a timer is due, a hint comes or ctx ends, and reports whether it was the timer. Each channel may be nil.
func Wait(ctx context.Context, c clock.Clock, due <-chan time.Time, hint, otherHint <-chan struct{}) (timed bool) {
	if t, ok := c.(Tracker); ok {
		return t.Wait(ctx, due, hint, otherHint)
	}
	select {
	case <-due:
		return true
	case <-hint:
	case <-otherHint:
	case <-ctx.Done():
	}
	return false
}
