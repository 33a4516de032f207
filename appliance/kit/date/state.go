package date

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

const (
	checkEvery = time.Minute
	// lease is how far ahead Reached is stored, so that an idle process writes only once an hour.
	lease = time.Hour + checkEvery
	// shortLease applies while the date is estimated, when each crash adds the rest of its lease to the estimate.
	shortLease = checkEvery + 5*time.Second
)

// State is what a Clock keeps across restarts.
type State struct {
	Trusted time.Time `json:"trusted,omitzero"`
	// Reached is where an estimate starts. It is stored ahead of time, so that even after a crash the date does not go back.
	Reached time.Time `json:"reached"`
	// EstimatedSince is zero unless the machine's clock is behind.
	EstimatedSince time.Time  `json:"estimated_since,omitzero"`
	Estimates      []Estimate `json:"estimates,omitempty"` // never changed in place
}

// Estimate is a past period in which the date was estimated, and turned out to be too early by up to Lag.
type Estimate struct {
	From time.Time     `json:"from"`
	To   time.Time     `json:"to"`
	Lag  time.Duration `json:"lag"`
}

func (s *State) beginEstimate() {
	if s.EstimatedSince.IsZero() {
		// A whole millisecond further on, so that stored times tell estimates from what came before.
		s.Reached = clock.Later(s.Reached, s.Trusted).Truncate(time.Millisecond).Add(time.Millisecond)
		s.EstimatedSince = s.Reached
	}
}

func (s *State) endEstimate(now time.Time) {
	if s.EstimatedSince.IsZero() {
		return
	}
	lag := now.Sub(s.Reached)
	if lag > 0 {
		kept := s.Estimates[max(0, len(s.Estimates)+1-maxEstimates):]
		s.Estimates = append(slices.Clone(kept), Estimate{From: s.EstimatedSince, To: s.Reached, Lag: lag})
	}
	s.EstimatedSince = time.Time{}
}

// Load continues from a stored state, which is zero at the first start. Save will call store.
func (c *Clock) Load(stored State, store func(context.Context, State) error) {
	c.saving.Lock()
	defer c.saving.Unlock()
	c.store, c.saved = store, stored
	if stored.Trusted.IsZero() {
		return
	}
	if stored.Reached.IsZero() { // version 0.4.0 stored only the trusted date, once an hour
		stored.Reached = stored.Trusted.Add(lease)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.elapsed = stored, c.machine.Elapsed()
}

func (c *Clock) snapshot() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	return c.state
}

// Save stores the state unless the stored one holds until the next check.
func (c *Clock) Save(ctx context.Context) error {
	c.saving.Lock()
	defer c.saving.Unlock()
	s := c.snapshot()
	ahead := lease
	if !s.EstimatedSince.IsZero() {
		ahead = shortLease
	}
	now := clock.Later(s.Reached, s.Trusted)
	left := c.saved.Reached.Sub(now)
	isLeased := left > checkEvery && left <= ahead+checkEvery
	isSame := s.Trusted.Sub(c.saved.Trusted).Abs() < lease && s.EstimatedSince.Equal(c.saved.EstimatedSince)
	if isLeased && isSame && slices.Equal(s.Estimates, c.saved.Estimates) {
		return nil
	}
	s.Reached = now.Add(ahead)
	return c.write(ctx, s)
}

// SaveAtExit stores the exact date.
func (c *Clock) SaveAtExit(ctx context.Context) error {
	c.saving.Lock()
	defer c.saving.Unlock()
	return c.write(ctx, c.snapshot())
}

func (c *Clock) write(ctx context.Context, s State) error {
	err := c.store(ctx, s)
	if err == nil {
		c.saved = s
	}
	return err
}

// Run saves the state until ctx ends. It calls behind each time that the machine's clock has fallen behind.
func (c *Clock) Run(ctx context.Context, behind func(Reading), trouble func(error)) {
	wasBehind := false
	loop.Every(ctx, c, 0, checkEvery, func() {
		r := c.Read()
		if r.Behind && !wasBehind {
			behind(r)
		}
		wasBehind = r.Behind
		err := c.Save(ctx)
		if err != nil && ctx.Err() == nil {
			trouble(err)
		}
	})
}
