package loop_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

// These tests run on synctest's time, which is exact and costs nothing.

func TestWhenTurnsAreTaken(t *testing.T) {
	type turn struct {
		at     time.Duration // seconds since the start
		hinted bool
		due    time.Duration // what it returns, in seconds since the start; 0: nothing
		fails  bool
		hints  int // the channel that is hinted while it works
	}
	for name, tc := range map[string]struct {
		maxPause time.Duration
		turns    []turn
	}{
		"nothing is due":        {0, []turn{{}}},
		"at the time":           {0, []turn{{due: 7}, {at: 7, due: 9}, {at: 9}}},
		"a time that is past":   {0, []turn{{due: 7}, {at: 7, due: 3}, {at: 7}}},
		"hints during a turn":   {0, []turn{{hints: 1}, {hinted: true, hints: 2}, {hinted: true, due: 4}, {at: 4}}},
		"a time is withdrawn":   {0, []turn{{due: 7, hints: 1}, {hinted: true}}},
		"a hint ends the pause": {0, []turn{{fails: true, hints: 1}, {hinted: true}}},
		"a steady pause":        {0, []turn{{fails: true, due: 7}, {at: 1, fails: true}, {at: 2}}},
		"the pause doubles, is bounded, and begins anew": {3 * time.Second, []turn{{fails: true}, {at: 1, fails: true},
			{at: 3, fails: true}, {at: 6, due: 10}, {at: 10, fails: true}, {at: 11}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				start, left, unreported := time.Now(), tc.turns, 0
				hints := map[int]chan struct{}{1: make(chan struct{}, 1), 2: make(chan struct{}, 1)}
				l := loop.Loop{Clock: clock.System(), Hint: hints[1], OtherHint: hints[2], Pause: time.Second, MaxPause: tc.maxPause}
				l.Trouble = func(error) { unreported-- }
				l.Turn = func(_ context.Context, hinted bool) (next time.Time, err error) {
					if at := time.Since(start); len(left) == 0 || at != left[0].at*time.Second || hinted != left[0].hinted {
						t.Fatalf("a turn at %v, hinted %t; to come: %+v", at, hinted, left)
					}
					this := left[0]
					left = left[1:]
					if this.hints != 0 {
						hints[this.hints] <- struct{}{}
					}
					if this.due != 0 {
						next = start.Add(this.due * time.Second)
					}
					if this.fails {
						unreported++
						err = errors.New("disk full")
					}
					return next, err
				}
				l.Run(ctx)
				if len(left) > 0 || unreported != 0 {
					t.Errorf("turns not taken: %+v; errors not reported: %d", left, unreported)
				}
			})
		})
	}
}

func TestAShutdownIsNoTrouble(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	loop.Loop{
		Clock:   clock.System(),
		Trouble: func(err error) { t.Error(err) },
		Turn: func(context.Context, bool) (time.Time, error) {
			cancel()
			return time.Time{}, ctx.Err()
		},
	}.Run(ctx)
}

func TestEveryCountsFromTheEndOfTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		start := time.Now()
		var at []float64
		loop.Every(ctx, clock.System(), 2*time.Second, 10*time.Second, func() {
			at = append(at, time.Since(start).Seconds())
			loop.Sleep(ctx, clock.System(), time.Second)
		})
		if end := time.Since(start); !slices.Equal(at, []float64{2, 13, 24}) || end != 30*time.Second {
			t.Errorf("calls at %v, the end at %v", at, end)
		}
	})
}
