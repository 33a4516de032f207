package date

import (
	"time"

	"signalbox/appliance/kit/clock"
)

// These functions take the clock that a part was given anyway. Any clock other than a *Clock is always believed.

// Behind reports whether the machine's clock is far behind. Nothing may fire or be deleted by date meanwhile.
func Behind(c clock.Clock) bool {
	own, ok := c.(*Clock)
	return ok && own.Read().Behind
}

// Doubted reports whether the machine's clock is far behind or far ahead.
func Doubted(c clock.Clock) bool {
	own, ok := c.(*Clock)
	return Behind(c) || ok && own.Read().Ahead
}

// Machine returns the machine's clock, right or wrong. It is for comparing with file times and with the clocks of peers.
func Machine(c clock.Clock) clock.Clock {
	if own, ok := c.(*Clock); ok {
		return own.machine
	}
	return c
}

func stateOf(c clock.Clock) State {
	if own, ok := c.(*Clock); ok {
		return own.snapshot()
	}
	return State{}
}

// Cutoff returns the time before which stored times are certainly older than age. While the clock is behind, none is.
func Cutoff(c clock.Clock, age time.Duration) time.Time {
	limit := c.Now().Add(-age)
	s := stateOf(c)
	if !s.EstimatedSince.IsZero() {
		return time.Unix(0, 0).UTC()
	}
	cutoff := limit
	for _, e := range s.Estimates {
		corrected := clock.Later(e.From, limit.Add(-e.Lag))
		if !corrected.After(e.To) && corrected.Before(cutoff) {
			cutoff = corrected
		}
	}
	return cutoff
}

// Latest returns the latest true time that a stored time can stand for. That is the time itself unless it was an estimate.
func Latest(c clock.Clock, stored time.Time) time.Time {
	latest := stored
	for _, e := range stateOf(c).Estimates {
		if !stored.Before(e.From) && !stored.After(e.To) {
			latest = clock.Later(latest, stored.Add(e.Lag))
		}
	}
	return latest
}

// Extension returns how much longer to keep something whose retention is over by its stored time. Ask again after that.
func Extension(c clock.Clock, stored time.Time, retention time.Duration) time.Duration {
	if retention <= 0 {
		return 0
	}
	if Behind(c) {
		return checkEvery
	}
	latest := Latest(c, stored)
	if latest.Equal(stored) {
		return 0
	}
	return max(0, latest.Add(retention).Sub(c.Now()))
}

// AtLeastTrusted returns now, or the trusted date if the clock has been set back from that.
func AtLeastTrusted(c clock.Clock, now time.Time) time.Time {
	return clock.Later(now, stateOf(c).Trusted)
}

// Disproved reports whether a stored time came from a clock that was wrongly ahead: that date was never trusted, or an earlier
// one was confirmed since. For any other time after now, it may be now that is wrong.
func Disproved(c clock.Clock, stored, now time.Time) bool {
	trusted := stateOf(c).Trusted
	if now.Sub(trusted) > MaxGap {
		return stored.Sub(now) > MaxGap
	}
	return stored.Sub(clock.Later(trusted, now)) > lease // a crash loses that much of the trusted date
}

// Corroborate confirms a doubted date of the machine if the server, whose date a person confirms, reports much the same.
func Corroborate(c clock.Clock, server time.Time) {
	own, ok := c.(*Clock)
	if !ok {
		return
	}
	r := own.Read()
	if (r.Behind || r.Ahead) && r.Machine.Sub(server).Abs() < time.Hour {
		own.Confirm()
	}
}
