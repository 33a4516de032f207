package copyfile_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/kit/clock"
)

func TestBucketHoldsTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := copyfile.NewBucket(clock.System(), 4<<10)
		start := time.Now()
		for range 10 {
			if err := b.Wait(t.Context(), 2<<10); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took != 4500*time.Millisecond {
			t.Errorf("20 KiB at 4 KiB/s took %v", took)
		}
		time.Sleep(time.Hour) // time nobody used is not saved up
		start = time.Now()
		for range 3 {
			if err := b.Wait(t.Context(), 4<<10); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took != 2*time.Second {
			t.Errorf("took %v", took)
		}

		ctx, cancel := context.WithCancelCause(t.Context())
		stop := errors.New("stop")
		done := make(chan error)
		go func() { done <- b.Wait(ctx, 1) }()
		synctest.Wait()
		cancel(stop)
		if err := <-done; err != stop {
			t.Error(err)
		}

		b.SetRate(0)
		start = time.Now()
		for range 10 {
			if err := b.Wait(t.Context(), 1<<30); err != nil || time.Since(start) > 0 {
				t.Fatal(err, time.Since(start))
			}
		}
	})
	var none *copyfile.Bucket
	if err := none.Wait(t.Context(), 1<<30); err != nil || none.Rate() != 0 {
		t.Error(err)
	}
}

func TestBucketDoesNotWaitForAClockThatWasSetBack(t *testing.T) {
	c := clock.NewFake(time.Now())
	b := copyfile.NewBucket(c, 4<<10)
	must(t, b.Wait(t.Context(), 4<<10))
	c.Step(-time.Hour)
	c.Advance(time.Second)
	ended, cancel := context.WithCancel(t.Context())
	cancel() // any wait would fail
	must(t, b.Wait(ended, 4<<10))
}

func TestCopyUnderALimit(t *testing.T) {
	dir := t.TempDir()
	content(t, dir, 300_001)
	r := beneathtest.Open(t, dir)
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		blocks := 0
		_, err := copyfile.Copy(t.Context(), r, "source", r, "target", copyfile.Options{Limit: copyfile.NewBucket(clock.System(), 100_000),
			Progress: func(int64, int64) { blocks++ }})
		must(t, err)
		if took := time.Since(start); took < 2700*time.Millisecond || took > 3001*time.Millisecond {
			t.Errorf("300001 bytes at 100000/s took %v", took)
		}
		if blocks < 10 {
			t.Errorf("progress moved %d times", blocks)
		}
	})
}

func TestBothKeepsTheLowerRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow, fast := copyfile.NewBucket(clock.System(), 4<<10), copyfile.NewBucket(clock.System(), 16<<10)
		for _, b := range []*copyfile.Bucket{copyfile.All(slow, fast), copyfile.All(fast, slow), copyfile.All(nil, slow)} {
			time.Sleep(time.Hour)
			start := time.Now()
			for range 5 {
				if err := b.Wait(t.Context(), 4<<10); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(start); took != 4*time.Second || b.Rate() != 4<<10 {
				t.Errorf("20 KiB at %d/s took %v", b.Rate(), took)
			}
		}
	})
}
