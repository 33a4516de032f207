package store

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"signalbox/appliance/kit/fault"
)

// Before every slice of the copy something happens that would keep it from ever ending.
func TestBackupEndsWhoeverCommits(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(t *testing.T, db *DB, item string){
		"a small write and a truncating checkpoint": func(t *testing.T, db *DB, item string) {
			mustUpdate(t, db, insert(item))
			if err := db.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
		"a commit of another program": func(t *testing.T, db *DB, item string) {
			other, err := openConn(t.Context(), db.path, roleWriter)
			if err != nil {
				t.Fatal(err)
			}
			defer other.close()
			if _, err := other.exec("INSERT INTO items(name) VALUES(?)", item); err != nil {
				t.Fatal(err)
			}
		},
		"growth beyond a slice": func(t *testing.T, db *DB, item string) {
			mustUpdate(t, db, func(tx *Tx) error {
				_, err := tx.Exec("INSERT INTO items(name, data) VALUES(?, zeroblob(1200000))", item)
				return err
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var db *DB
			slices := 0
			db = openTest(t, func(o *Options) {
				o.Hooks.Queued = func(op string) {
					if op != "backup" {
						return
					}
					if slices++; slices > 20 {
						t.Fatal("a copy of 4 MiB does not end within 20 slices of 1 MiB")
					}
					disturb(t, db, fmt.Sprint("during ", slices))
				}
			})
			fill(t, db, 4000)
			path := filepath.Join(t.TempDir(), "copy.db")
			if err := db.Backup(t.Context(), path); err != nil {
				t.Fatal(err)
			}
			copied := openWith(t, Options{Path: path, Schema: testSchema})
			if got := len(itemNames(t, copied)); got != 4000+slices {
				t.Errorf("the copy holds %d rows of %d", got, 4000+slices)
			}
			if problems, err := copied.IntegrityCheck(t.Context(), false); err != nil || len(problems) != 0 {
				t.Errorf("copy: %v, %v", problems, err)
			}
		})
	}
}

func TestBackupGivenUpHalfWayLeavesNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	steps := 0
	db := openTest(t, func(o *Options) {
		o.Hooks.Queued = func(op string) {
			if op == "backup" {
				if steps++; steps == 2 { // the first slice
					cancel()
				}
			}
		}
	})
	fill(t, db, 4000)
	path := filepath.Join(t.TempDir(), "copy.db")
	err := db.Backup(ctx, path)
	if left, _ := filepath.Glob(path + "*"); !fault.Is(err, fault.Canceled) || len(left) > 0 {
		t.Fatalf("%v; left %v", err, left)
	}
	if err := copyOneState(ctx, db.path, path); !fault.Is(err, fault.Canceled) {
		t.Errorf("from one snapshot: %v", err)
	}
	if err := db.Backup(t.Context(), path); err != nil {
		t.Errorf("the next backup: %v", err)
	}
}
