package looptest_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/loop/looptest"
)

func TestSettleWaitsForDueWorkAndWhatItHints(t *testing.T) {
	fake := clock.NewFake(time.Unix(0, 0))
	c, ctx := looptest.NewTracker(fake), t.Context()
	hint := make(chan struct{}, 1)
	var turns atomic.Int64
	go loop.Track(c, "timed", func() {
		loop.Every(ctx, c, time.Second, time.Second, func() { hint <- struct{}{} })
	})()
	go loop.Track(c, "hinted", func() {
		loop.Loop{Clock: c, Hint: hint, Turn: func(context.Context, bool) (time.Time, error) {
			turns.Add(1)
			return time.Time{}, nil
		}}.Run(ctx)
	})()
	for seconds := range int64(2000) {
		if err := c.Settle(ctx); err != nil || turns.Load() != seconds+1 {
			t.Fatalf("%d turns after %d s, %v", turns.Load(), seconds, err)
		}
		fake.Advance(time.Second)
	}
}

func TestSettleNamesOnlyBusyWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := looptest.NewTracker(clock.NewFake(time.Unix(0, 0))), t.Context()
		for name, work := range map[string]func(){
			"ended":  func() {},
			"asleep": func() { loop.Sleep(ctx, c, time.Hour) },
			"idle": func() {
				defer loop.Idle(c)()
				<-ctx.Done()
			},
			"resumed": func() {
				loop.Idle(c)()
				<-ctx.Done()
			},
			"parent of a sleeper": func() {
				go loop.Sleep(ctx, c, time.Hour)
				<-ctx.Done()
			},
		} {
			go loop.Track(c, name, work)()
		}
		loop.Track(c, "unstarted", func() {})
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if err := c.Settle(limited); err == nil || !strings.HasSuffix(err.Error(), ": parent of a sleeper, resumed, unstarted") {
			t.Errorf("got %v", err)
		}
	})
}
