package sliced_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpdateCountsWhatWasCommitted(t *testing.T) {
	db := storetest.Open(t)
	for name, tc := range map[string]struct {
		rows, failAt, stopAt int
		total, commits       int
		code                 fault.Code
	}{
		"nothing":            {commits: 1},
		"a short last slice": {rows: 25, total: 25, commits: 3},
		"a full last slice":  {rows: 20, total: 20, commits: 3},
		"a slice fails":      {rows: 50, failAt: 2, total: 10, commits: 1, code: fault.Unavailable},
		"a shutdown":         {rows: 50, stopAt: 2, total: 20, commits: 2, code: fault.Canceled},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		commits := 0
		total, err := sliced.Update(ctx, db, "test", 10, func(tx *store.Tx) (int, error) {
			n := min(tc.rows-10*commits, 10)
			tx.AfterCommit(func() { commits++ })
			switch commits + 1 {
			case tc.failAt:
				return n, fault.New(fault.Unavailable, "disk full")
			case tc.stopAt:
				cancel()
			}
			return n, nil
		})
		cancel()
		whole := tc.total == tc.rows
		if total != tc.total || commits != tc.commits || whole != (err == nil) || !whole && !fault.Is(err, tc.code) {
			t.Errorf("%s: %d rows in %d commits, %v", name, total, commits, err)
		}
	}
}

func TestWalkGoesPastSlicesThatChangeNothing(t *testing.T) {
	var seen []int64
	total, err := sliced.Walk(t.Context(), storetest.Open(t), "test", func(_ *store.Tx, after int64) (int, int64, error) {
		seen = append(seen, after)
		return int(after / 10), (after + 10) % 30, nil
	})
	if total != 3 || err != nil || !slices.Equal(seen, []int64{0, 10, 20}) {
		t.Errorf("%d rows after %v, %v", total, seen, err)
	}
}

func TestPacedPausesBetweenSlices(t *testing.T) {
	for name, tc := range map[string]struct {
		slice, took time.Duration
		total       int
	}{
		"a tenth of the time":     {time.Second, 21 * time.Second, 3},
		"the shortest pause":      {0, 20 * time.Millisecond, 3},
		"a shutdown ends a pause": {10 * time.Minute, time.Hour, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			start, calls := time.Now(), 0
			total, err := sliced.Paced(ctx, clock.System(), func(ctx context.Context) (int, bool, error) {
				loop.Sleep(ctx, clock.System(), tc.slice)
				calls++
				return 1, calls < 3, nil
			})
			if took := time.Since(start); total != tc.total || took != tc.took || fault.Is(err, fault.Canceled) != (total < 3) {
				t.Errorf("%s: %d slices in %v, %v", name, total, took, err)
			}
		})
	}
}
