// Package hours is the hours of the day in which work is allowed, such as "22:00-06:00" or
// "mon-fri 01:00-05:00, sat,sun Europe/Berlin".
//
// Hours follow the clock on the wall: what a change to summer time skips is not open, and what the change back repeats is
// open twice.
package hours

import (
	"context"
	"errors"
	"time"

	"signalbox/appliance/kit/clock"
)

const (
	day  = 24 * 60 // minutes
	week = 7 * day
)

// Hours are spans of the week. The zero value is always open.
type Hours struct {
	spans    []span
	zone     *time.Location // of the text; nil: none
	fallback *time.Location // see In
	warnings []string       // about the text
}

// span begins on each of its days and may end on the next.
type span struct {
	days         uint8 // bit 0 is Monday
	from, length int   // minutes
}

const everyDay = 1<<7 - 1

// In returns the hours with another zone than the machine's for a text that names none.
func (h Hours) In(zone *time.Location) Hours {
	h.fallback = zone
	return h
}

// Always reports hours that never close.
func (h Hours) Always() bool { return len(h.spans) == 0 || h.lasts(0) == week }

// Open reports whether t lies in the hours. A span includes its beginning and not its end.
func (h Hours) Open(t time.Time) bool { return len(h.spans) == 0 || h.covers(minuteOf(h.local(t))) }

// NextOpen returns the first open moment from t on: t itself when it is open.
func (h Hours) NextOpen(t time.Time) time.Time { return h.next(t, true) }

// NextClose returns the first closed moment from t on: t itself when it is closed, the zero time when there is none.
func (h Hours) NextClose(t time.Time) time.Time {
	if h.Always() {
		return time.Time{}
	}
	return h.next(t, false)
}

func (h Hours) next(t time.Time, open bool) time.Time {
	for h.Open(t) != open {
		wall := h.local(t)
		into := time.Duration(wall.Second())*time.Second + time.Duration(wall.Nanosecond())
		change := t.Add(time.Duration(h.lasts(minuteOf(wall)))*time.Minute - into)
		// The wall clock runs evenly only until the zone's offset changes.
		if _, end := wall.ZoneBounds(); end.After(t) && end.Before(change) {
			change = end.In(t.Location())
		}
		t = change
	}
	return t
}

func (h Hours) local(t time.Time) time.Time {
	switch {
	case h.zone != nil:
		return t.In(h.zone)
	case h.fallback != nil:
		return t.In(h.fallback)
	}
	return t.Local()
}

// minuteOf counts from Monday 00:00.
func minuteOf(t time.Time) int { return (int(t.Weekday())+6)%7*day + t.Hour()*60 + t.Minute() }

func (h Hours) covers(minute int) bool {
	today, at := minute/day%7, minute%day
	for _, s := range h.spans {
		if s.days&(1<<today) != 0 && at >= s.from && at < s.from+s.length ||
			s.days&(1<<((today+6)%7)) != 0 && at+day < s.from+s.length {
			return true
		}
	}
	return false
}

// lasts is for how many minutes the hours stay as they are in this one; a week at most.
func (h Hours) lasts(minute int) int {
	open, n := h.covers(minute), 1
	for n < week && h.covers(minute+n) == open {
		n++
	}
	return n
}

// ErrClosed is the cause with which the context of During ends.
var ErrClosed = errors.New("the allowed hours are over")

// During waits until the hours are open, and returns a context that ends when they close. The error is the cause of ctx.
func (h Hours) During(ctx context.Context, c clock.Clock) (context.Context, context.CancelFunc, error) {
	if !h.await(ctx, c, true) {
		return nil, nil, context.Cause(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	if !h.Always() {
		go func() {
			if h.await(ctx, c, false) {
				cancel(ErrClosed)
			}
		}()
	}
	return ctx, func() { cancel(nil) }, nil
}

// lookAgain bounds one wait. Timers know nothing of a machine that sleeps, or of one that learns the time after its start.
const lookAgain = 10 * time.Minute

// await reports whether the hours opened, or closed, before ctx ended.
func (h Hours) await(ctx context.Context, c clock.Clock, open bool) bool {
	for now := c.Now(); h.Open(now) != open; now = c.Now() {
		at := h.next(now, open)
		if at.Sub(now) > lookAgain {
			at = now.Add(lookAgain)
		}
		timer := c.NewTimer(lookAgain)
		timer.ResetAt(at)
		select {
		case <-timer.C():
		case <-ctx.Done():
			timer.Stop()
			return false
		}
	}
	return true
}
