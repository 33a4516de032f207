//go:build linux

package capture

import (
	"bytes"
	"database/sql"
	"errors"
	"os"
	"testing"

	_ "modernc.org/sqlite"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, name string) *sql.DB {
	db, err := sql.Open("sqlite", "file:"+name+"?_pragma=synchronous(OFF)&_pragma=cache_size(2)")
	must(t, err)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { db.Close() })
	return db
}

func run(t testing.TB, db *sql.DB, statements string) {
	t.Helper()
	_, err := db.Exec(statements)
	must(t, err)
}

const (
	create = `CREATE TABLE t (b);`
	insert = `INSERT INTO t VALUES (randomblob(9000)), (randomblob(9000));`
)

// take captures dir/a as dir/copy, and writes before its n-th read of a source. reached is false if there were fewer.
func take(t *testing.T, dir string, n int, write func()) (reached bool, err error) {
	root := beneathtest.Open(t, dir, func(op beneath.Op, name string) error {
		if op == beneath.OpRead && name != "copy" {
			n--
			if n == 0 {
				write()
			}
		}
		return nil
	})
	dst, err := root.Create("copy", 0o600)
	must(t, err)
	defer dst.Close()
	_, err = Take(t.Context(), root, "a", dst, 1<<20)
	return n <= 0, err
}

func TestADatabaseIsCapturedInOneStateWheneverItIsWritten(t *testing.T) {
	writes := []string{insert, `PRAGMA wal_checkpoint;` + insert, insert + `PRAGMA wal_checkpoint(TRUNCATE)`, insert + `VACUUM`,
		`BEGIN; DELETE FROM t;` + insert}
	for _, mode := range []string{"WAL", "DELETE", "PERSIST"} {
		for _, write := range writes {
			for n, reached := 1, true; reached; n++ {
				dir := t.TempDir()
				db := open(t, dir+"/a")
				run(t, db, `PRAGMA journal_mode = `+mode+`;`+create+insert+`PRAGMA wal_checkpoint;`+insert)
				var err error
				reached, err = take(t, dir, n, func() { run(t, db, write) })
				db.Close()
				if errors.Is(err, ErrChanged) && reached && (mode != "WAL" || write != insert) {
					continue
				}
				must(t, err)
				var rows int
				var check string
				copied := open(t, dir+"/copy")
				err = copied.QueryRow(`SELECT (SELECT count(*) FROM t), * FROM pragma_integrity_check`).Scan(&rows, &check)
				copied.Close()
				if err != nil || check != "ok" || rows != 4 && rows != 6 {
					t.Fatalf("%s, %q before read %d: %d rows, %s, %v", mode, write, n, rows, check, err)
				}
			}
		}
	}
}

func TestAFileMayGrowButNotBeRewritten(t *testing.T) {
	for next, want := range map[string]error{"one two": nil, "two": ErrChanged, "": ErrChanged} {
		dir := t.TempDir()
		must(t, os.WriteFile(dir+"/a", []byte("one"), 0o600))
		_, err := take(t, dir, 2, func() { must(t, os.WriteFile(dir+"/a", []byte(next), 0o600)) })
		if !errors.Is(err, want) {
			t.Errorf("%q: %v", next, err)
		}
	}
}

func FuzzScanWAL(f *testing.F) {
	name := f.TempDir() + "/a"
	run(f, open(f, name), `PRAGMA page_size = 512; PRAGMA journal_mode = WAL;`+create)
	seed, err := os.ReadFile(name + "-wal")
	must(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, wal []byte) {
		visit := func([]byte, int64) error { return nil }
		first, err := scanWAL(bytes.NewReader(wal), visit)
		must(t, err)
		second, _ := scanWAL(bytes.NewReader(wal[:first.end]), visit)
		if first != second {
			t.Errorf("%v, then %v", first, second)
		}
	})
}
