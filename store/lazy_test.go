package store

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

var itemAt = NewRefresher("items", "at", "name = ?2")

// beat refreshes item a, and adds an item that replaces the last such one.
func beat(t *testing.T, db *DB, at int64) {
	t.Helper()
	err := db.Lazy().Update(t.Context(), "test", func(tx *Tx) error {
		_, err := tx.Refresh(itemAt, at, "a")
		return errors.Join(err, tx.ExecLazily("sample", "INSERT INTO items (name) VALUES (?)", fmt.Sprint("sample ", at)))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// describeLazy gives what queries see of item a, what is stored of it, and the stored samples.
func describeLazy(tx Reader) (text string, err error) {
	err = tx.QueryRow(`SELECT latest('items.at', id, at) || ', stored ' || at ||
		coalesce((SELECT ', ' || group_concat(name) FROM items WHERE name LIKE 'sample%'), '') FROM items WHERE name = 'a'`).Scan(&text)
	return text, err
}

func wantLazy(t *testing.T, db *DB, want string) {
	t.Helper()
	var got string
	err := db.View(t.Context(), func(tx Reader) (err error) {
		got, err = describeLazy(tx)
		return err
	})
	if err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func execute(query string) func(*Tx) error {
	return func(tx *Tx) error {
		_, err := tx.Exec(query)
		return err
	}
}

func openWithItem(t *testing.T, o Options) *DB {
	db := openWith(t, o)
	mustUpdate(t, db, execute("INSERT INTO items (name, at) VALUES ('a', 1)"))
	return db
}

func TestLazyWritesWaitInMemory(t *testing.T) {
	const waiting, stored = "3, stored 1", "3, stored 3, sample 3"
	idle := execute("DELETE FROM items WHERE name = 'none'")
	refused := func(*Tx) error { return errors.New("refused") }
	for name, c := range map[string]struct {
		then func(*testing.T, *DB)
		want string
	}{
		"a flush":             {func(_ *testing.T, db *DB) { db.Flush() }, stored},
		"a refused update":    {func(t *testing.T, db *DB) { _ = db.Update(t.Context(), "test", refused) }, waiting},
		"idle maintenance":    {func(t *testing.T, db *DB) { _ = db.Upkeep().Update(t.Context(), "test", idle) }, waiting},
		"a lazy one has news": {func(t *testing.T, db *DB) { _ = db.Lazy().Update(t.Context(), "test", insert("b")) }, stored},
		"a newer value": {func(t *testing.T, db *DB) {
			_ = db.Lazy().Update(t.Context(), "test", execute("UPDATE items SET at = 7"))
		}, "7, stored 7, sample 3"},
		"their time is over": {func(t *testing.T, db *DB) {
			time.Sleep(MaxLazyAge)
			beat(t, db, 4)
		}, "4, stored 4, sample 3,sample 4"},
		"too many": {func(t *testing.T, db *DB) {
			for i := range maxLazyWrites {
				_ = db.Lazy().Update(t.Context(), "test", func(tx *Tx) error { return tx.ExecLazily(i, "DELETE FROM parts") })
			}
		}, stored},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := tempOptions(t)
				o.Clock, o.Upkeep = nil, nil
				db := openWithItem(t, o)
				logged := fileSize(db.path + "-wal")
				beat(t, db, 2)
				beat(t, db, 3)
				wantLazy(t, db, waiting)
				if fileSize(db.path+"-wal") != logged {
					t.Error("the log has grown")
				}
				c.then(t, db)
				wantLazy(t, db, c.want)
			})
		})
	}
}

func TestAnUpdateFindsLazyWritesStored(t *testing.T) {
	db := openWithItem(t, tempOptions(t))
	beat(t, db, 2)
	mustUpdate(t, db, func(tx *Tx) error {
		got, err := describeLazy(tx)
		if got != "2, stored 2, sample 2" {
			t.Errorf("got %q", got)
		}
		return err
	})
}

func TestASnapshotKeepsLazyWritesThatAreStoredMeanwhile(t *testing.T) {
	db := openWithItem(t, tempOptions(t))
	beat(t, db, 2)
	err := db.View(t.Context(), func(tx Reader) error {
		_, before := describeLazy(tx)
		db.Flush()
		got, err := describeLazy(tx)
		if got != "2, stored 1" {
			t.Errorf("got %q", got)
		}
		return errors.Join(before, err)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestCloseStoresLazyWrites(t *testing.T) {
	o := tempOptions(t)
	db := openWithItem(t, o)
	beat(t, db, 2)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	wantLazy(t, openWith(t, o), "2, stored 2, sample 2")
}

func TestOnlyAWriteEndsTrouble(t *testing.T) {
	o, failure := tempOptions(t), error(nil)
	o.Hooks.BeforeCommit = func([]string) error { return failure }
	db := openWithItem(t, o)
	beat(t, db, 2)
	failure = errors.New("disk full")
	db.Flush()
	wantLazy(t, db, "2, stored 1")
	failure = nil
	beat(t, db, 3)
	wantLazy(t, db, "3, stored 3, sample 3")
}
