package store

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/kit/fault"
)

func TestDeferredWritesShareOneCommit(t *testing.T) {
	for name, c := range map[string]struct {
		then  func(*testing.T, *DB)
		takes time.Duration
	}{
		"the delay ends":  {func(*testing.T, *DB) {}, time.Second},
		"a shorter delay": {func(_ *testing.T, db *DB) { db.Defer("test", time.Millisecond, insert("c")) }, time.Millisecond},
		"a flush":         {then: func(_ *testing.T, db *DB) { db.Flush() }},
		"closing":         {then: func(_ *testing.T, db *DB) { _ = db.Close() }},
		"an update":       {then: func(t *testing.T, db *DB) { wantAhead(t, db, "a", "b") }},
		"maintenance":     {then: func(t *testing.T, db *DB) { wantAhead(t, db.Upkeep(), "a", "b") }},
		"maintenance outside a transaction": {then: func(t *testing.T, db *DB) {
			_ = db.maintain(t.Context(), "test", func(*conn) error { return nil })
		}},
		"enough of them": {then: func(_ *testing.T, db *DB) {
			for range maxDeferred - 3 {
				db.Defer("test", time.Second, insert("c"))
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := openTest(t, func(o *Options) { o.Upkeep = nil })
				start, commits, refusal := time.Now(), db.writer.commits.Load(), errors.New("refused")
				a := db.Defer("test", time.Second, insert("a"))
				bad := db.Defer("test", time.Second, func(tx *Tx) error { return errors.Join(insert("bad")(tx), refusal) })
				b := db.Defer("test", time.Second, insert("b"))
				synctest.Wait()
				if len(itemNames(t, db)) > 0 {
					t.Fatal("stored at once")
				}
				c.then(t, db)
				if a.Wait() != nil || b.Wait() != nil || !errors.Is(bad.Wait(), refusal) {
					t.Error("wrong outcomes")
				}
				commits = db.writer.commits.Load() - commits
				if commits != 1 || time.Since(start) != c.takes {
					t.Errorf("%d commits after %v, want one after %v", commits, time.Since(start), c.takes)
				}
			})
		})
	}
}

func wantAhead(t *testing.T, lane Lane, want ...string) {
	t.Helper()
	var names []string
	err := lane.Update(t.Context(), "test", func(tx *Tx) (err error) {
		names, err = testNames(tx)
		return err
	})
	if err != nil || !slices.Equal(names, want) {
		t.Errorf("the update sees %v (%v), want %v", names, err, want)
	}
}

func TestDeferAfterClose(t *testing.T) {
	db := openTest(t, nil)
	_ = db.Close()
	for range 20 { // the queue may still take it
		if err := db.Defer("test", time.Hour, insert("a")).Wait(); !fault.Is(err, fault.Unavailable) {
			t.Fatal(err)
		}
	}
}
