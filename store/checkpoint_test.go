package store

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCheckpointerBacksOffWhileTheLogIsPinned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var passive, truncate atomic.Int64
		db := openTest(t, func(o *Options) {
			o.Upkeep, o.Limits.CheckpointBytes = nil, 1 // the bubble's clock
			o.Hooks.Checkpointed = func(mode, _ string) {
				map[string]*atomic.Int64{"PASSIVE": &passive, "TRUNCATE": &truncate}[mode].Add(1)
			}
		})
		commit := func(n int, every time.Duration) {
			for i := range n {
				mustUpdate(t, db, insert(fmt.Sprint(i)))
				time.Sleep(every)
			}
		}
		commit(1, 0)
		other, err := openConn(t.Context(), db.path, roleInspect)
		if err != nil {
			t.Fatal(err)
		}
		defer other.close()
		if err := other.script("BEGIN; SELECT count(*) FROM items"); err != nil {
			t.Fatal(err)
		}

		time.Sleep(lookEvery / 2) // a commit at the instant of a look would race with it
		commit(60, lookEvery)
		if n := passive.Load(); n < 3 || n > 8 {
			t.Errorf("%d passive checkpoints in 60 looks", n)
		}
		commit(20, 3*time.Second) // each is followed by a quiet time
		if n := truncate.Swap(0); n < 3 || n > 6 {
			t.Errorf("%d tries to truncate in 20 quiet times", n)
		}
		time.Sleep(10 * time.Minute)
		if n := truncate.Load(); n < 2 || n > 5 {
			t.Errorf("%d tries to truncate in ten idle minutes", n)
		}

		if err := other.script("ROLLBACK"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(maxTruncatePause + 3*time.Second)
		if n := walSize(t, db); n != 0 {
			t.Errorf("the log has %d bytes after the reader has left", n)
		}
		commit(1, 3*time.Second)
		if n := walSize(t, db); n != 0 {
			t.Errorf("the log has %d bytes after the next quiet time", n)
		}
	})
}

func TestLogThatStartedOverIsLeftUntilItHasFilledAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var checkpoints atomic.Int64
		db := openTest(t, func(o *Options) {
			o.Upkeep, o.Limits.CheckpointBytes = nil, 300<<10
			o.Hooks.Checkpointed = func(string, string) { checkpoints.Add(1) }
		})
		for round := range int64(2) {
			fill(t, db, 400)
			time.Sleep(lookEvery + time.Millisecond)
			for range 10 {
				mustUpdate(t, db, insert("small"))
				time.Sleep(lookEvery)
			}
			if n := checkpoints.Load(); n != round+1 || walSize(t, db) < 300<<10 {
				t.Fatalf("%d checkpoints after %d fillings of a file of %d bytes", n, round+1, walSize(t, db))
			}
		}
	})
}
