// Package date decides what the date is when the machine's clock cannot be believed. The server and each daemon run on its Clock.
//
// The trusted date runs on with elapsed time and follows the machine's clock forward by up to MaxGap at once. Only Confirm moves
// it back. While the machine's clock is more than MaxGap behind it, Clock.Now continues from the last date instead. No caller
// sees the date go back, so none rewrites a stored time, revives a credential or dates new data in the past.
//
// That date is an estimate, which lacks the time that the machine was off. Whatever fires or deletes by date therefore also
// asks the functions in rule.go.
package date

import (
	"context"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

const (
	// MaxGap is how far the machine's clock may be from the trusted date and still be believed.
	MaxGap = 7 * 24 * time.Hour
	// maxEstimates bounds the stored state of a machine that always boots with a wrong clock.
	maxEstimates = 100
)

// earliest is the first date that any clock is believed. A clock before it was never set.
var earliest = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// Clock is safe for concurrent use.
type Clock struct {
	machine clock.Clock

	mu      sync.Mutex
	state   State
	elapsed time.Duration // the machine's Elapsed when state was last advanced

	saving sync.Mutex
	store  func(context.Context, State) error
	saved  State
}

// New returns a clock that trusts the machine's until Load is called.
func New(machine clock.Clock) *Clock {
	now := clock.Later(machine.Now(), earliest)
	return &Clock{machine: machine, state: State{Trusted: now, Reached: now}, elapsed: machine.Elapsed()}
}

// Reading is what a Clock knows at one moment.
type Reading struct {
	Now, Machine, Trusted time.Time
	// Behind says that Machine is over MaxGap before Trusted, so Now is an estimate.
	Behind bool
	// Ahead says that Machine is over MaxGap after Trusted. Now follows it, because a long shutdown looks the same.
	Ahead bool
}

// Unset reports whether the machine's date is too early to be right, whoever confirms it.
func (r Reading) Unset() bool { return r.Machine.Before(earliest) }

// Read compares the machine's clock with the trusted date.
func (c *Clock) Read() Reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.advance()
}

func (c *Clock) advance() Reading {
	machine, elapsed := c.readMachine()
	s := &c.state
	s.Trusted = s.Trusted.Add(elapsed - c.elapsed)
	s.Reached = s.Reached.Add(elapsed - c.elapsed)
	c.elapsed = elapsed
	gap := machine.Sub(s.Trusted)
	if gap < -MaxGap {
		s.beginEstimate()
		return Reading{Now: s.Reached, Machine: machine, Trusted: s.Trusted, Behind: true}
	}
	s.endEstimate(machine)
	s.Reached = machine
	if gap > 0 && gap <= MaxGap {
		s.Trusted = machine
	}
	return Reading{Now: machine, Machine: machine, Trusted: s.Trusted, Ahead: gap > MaxGap}
}

// readMachine reads again if time passed between the two readings, which would look like a step of the date.
func (c *Clock) readMachine() (time.Time, time.Duration) {
	for before := c.elapsed; ; {
		now := c.machine.Now()
		after := c.machine.Elapsed()
		if (after - before).Abs() < time.Second {
			return now, after
		}
		before = after
	}
}

// Confirm takes the machine's date as correct, unless its clock was never set. Call Save afterwards.
func (c *Clock) Confirm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.advance()
	if r.Unset() {
		return
	}
	inFuture := func(e Estimate) bool { return e.From.After(r.Machine) }
	c.state = State{Trusted: r.Machine, Reached: r.Machine, Estimates: slices.DeleteFunc(slices.Clone(c.state.Estimates), inFuture)}
}

// Now implements clock.Clock.
func (c *Clock) Now() time.Time { return c.Read().Now }

// Elapsed implements clock.Clock.
func (c *Clock) Elapsed() time.Duration { return c.machine.Elapsed() }

// NewTimer implements clock.Clock.
func (c *Clock) NewTimer(d time.Duration) clock.Timer { return timer{c.machine.NewTimer(d), c} }

type timer struct {
	clock.Timer
	clock *Clock
}

// ResetAt translates an estimated date to the machine's.
func (t timer) ResetAt(at time.Time) bool {
	r := t.clock.Read()
	if r.Behind {
		at = r.Machine.Add(at.Sub(r.Now))
	}
	return t.Timer.ResetAt(at)
}

// Track implements loop.Tracker.
func (c *Clock) Track(name string, work func()) func() { return loop.Track(c.machine, name, work) }

// Idle implements loop.Tracker.
func (c *Clock) Idle() (resume func()) { return loop.Idle(c.machine) }

// Wait implements loop.Tracker.
func (c *Clock) Wait(ctx context.Context, due <-chan time.Time, hint, otherHint <-chan struct{}) bool {
	return loop.Wait(ctx, c.machine, due, hint, otherHint)
}
