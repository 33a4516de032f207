// Package loop is how background work waits: until it is due or hinted, at an interval, or once.
//
// Intervals and pauses go to the timer as durations, so a clock that is set back does not stretch them.
package loop

import (
	"context"
	"time"

	"signalbox/appliance/kit/clock"
)

// Loop sleeps until its work is due or hinted, and backs off after an error.
type Loop struct {
	Clock clock.Clock
	// Hint and OtherHint bring the next turn forward, also during a pause. Either may be nil. Set the watch before Run, so
	// that no change falls between a turn's read and the sleep.
	Hint, OtherHint <-chan struct{}
	// Turn does the work and returns when more is due: the zero time when only a hint can bring any. hinted is false for the
	// first turn and for those that the timer began.
	Turn func(ctx context.Context, hinted bool) (next time.Time, err error)
	// Trouble gets Turn's errors, unless ctx has ended. A Turn that can fail needs Trouble and Pause.
	Trouble func(error)
	// Pause is the wait after an error. With a MaxPause it doubles up to that while errors follow each other.
	Pause, MaxPause time.Duration
}

// Run takes the first turn at once and returns when ctx ends. Its timer is armed only while it sleeps until a time.
func (l Loop) Run(ctx context.Context) {
	timer := l.Clock.NewTimer(0)
	defer timer.Stop()
	failures, hinted := 0, false
	for ctx.Err() == nil {
		timer.Stop()
		next, err := l.Turn(ctx, hinted)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			l.Trouble(err)
			timer.Reset(Backoff{l.Pause, max(l.Pause, l.MaxPause)}.Delay(failures))
			failures++
		default:
			failures = 0
			if !next.IsZero() {
				timer.ResetAt(next)
			}
		}
		hinted = !Wait(ctx, l.Clock, timer.C(), l.Hint, l.OtherHint)
	}
}

// Date is the date, as the clock is set now, at which Clock.Elapsed reaches at: what a Turn returns that counts by that.
func Date(c clock.Clock, at time.Duration) time.Time { return c.Now().Add(at - c.Elapsed()) }

// Every calls do after first, and again an interval after each call has returned, until ctx ends.
func Every(ctx context.Context, c clock.Clock, first, interval time.Duration, do func()) {
	for wait := first; Sleep(ctx, c, wait); wait = interval {
		do()
	}
}

// Sleep waits for d and reports whether it passed before ctx ended.
func Sleep(ctx context.Context, c clock.Clock, d time.Duration) bool {
	timer := c.NewTimer(d)
	defer timer.Stop()
	return Wait(ctx, c, timer.C(), nil, nil)
}
