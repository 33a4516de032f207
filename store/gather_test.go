package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"signalbox/appliance/fault"
)

// writesOfThread counts the system calls by which the calling thread has written.
func writesOfThread() (n int, err error) {
	text, err := os.ReadFile("/proc/thread-self/io")
	if err == nil {
		_, after, _ := bytes.Cut(text, []byte("syscw:"))
		_, err = fmt.Sscan(string(after), &n)
	}
	return n, err
}

func TestSmallCommitIsOneWrite(t *testing.T) {
	t.Parallel()
	if _, err := writesOfThread(); err != nil {
		t.Skip("the kernel does not count writes:", err)
	}
	db := openTest(t, nil)
	mustUpdate(t, db, insert("begins the log"))
	fewest := 1 << 30 // the runtime writes too, now and then, to wake its poller
	for range 5 {
		mustUpdate(t, db, func(tx *Tx) error {
			runtime.LockOSThread()
			before, err := writesOfThread()
			tx.Hint(func() {
				defer runtime.UnlockOSThread()
				after, _ := writesOfThread()
				fewest = min(fewest, after-before)
			})
			_, failed := tx.Exec("INSERT INTO items(name, data) VALUES('ten pages', randomblob(40000))")
			return errors.Join(err, failed)
		})
	}
	if fewest != 1 {
		t.Errorf("%d writes", fewest)
	}
}

// A transaction beyond the cache writes pages before its COMMIT, which then overwrites some and reads all back for their checksums.
func TestLogIsWholeWhenCommitReturns(t *testing.T) {
	t.Parallel()
	db := openTest(t, nil)
	if err := db.maintain(t.Context(), "test", func(c *conn) error { return c.script("PRAGMA cache_spill = 20; PRAGMA cache_size = 20") }); err != nil {
		t.Fatal(err)
	}
	refused := fault.New(fault.Invalid, "refused")
	want := 0
	for _, step := range []struct {
		rows int
		end  error
	}{{1, nil}, {200, nil}, {200, refused}, {40, nil}} {
		err := db.Update(t.Context(), "test", func(tx *Tx) error {
			for range step.rows {
				if _, err := tx.Exec("INSERT INTO items(name, data) VALUES('a', randomblob(3000))"); err != nil {
					return err
				}
			}
			if _, err := tx.Exec("UPDATE items SET name = 'b'"); err != nil {
				return err
			}
			return step.end
		})
		if err != step.end {
			t.Fatal(err)
		}
		if err == nil {
			want += step.rows
		}
		// The files as a kill would leave them.
		o := tempOptions(t)
		err = os.MkdirAll(filepath.Dir(o.Path), 0o700)
		for _, suffix := range []string{"", "-wal"} {
			content, unread := os.ReadFile(db.path + suffix)
			err = errors.Join(err, unread, os.WriteFile(o.Path+suffix, content, 0o600))
		}
		var got int
		var check string
		err = errors.Join(err, openWith(t, o).View(t.Context(), func(tx Reader) error {
			return tx.QueryRow("SELECT count(*), (SELECT * FROM pragma_integrity_check) FROM items WHERE name = 'b'").Scan(&got, &check)
		}))
		if err != nil || got != want || check != "ok" {
			t.Fatalf("%d rows of %d, %s, %v", got, want, check, err)
		}
	}
}
