package store

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func secretsOnDisk(t *testing.T, db *DB) (n int) {
	t.Helper()
	for _, path := range []string{db.path, db.path + "-wal"} {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		n += len(regexp.MustCompile("secret").FindAll(b, -1))
	}
	return n
}

func mustEmptyLog(t *testing.T, db *DB) {
	t.Helper()
	if empty, err := db.emptyLog(t.Context()); !empty || err != nil {
		t.Fatalf("empty: %t, %v", empty, err)
	}
}

// withStaleCopies has rows that moved between pages before they were overwritten.
func withStaleCopies(t *testing.T) *DB {
	db, random := openTest(t, nil), rand.New(rand.NewPCG(1, 2))
	mustUpdate(t, db, func(tx *Tx) error {
		if _, err := tx.Exec("CREATE TABLE ballast AS SELECT zeroblob(500000) AS data"); err != nil {
			return err
		}
		for i := range 3000 {
			id, words := random.IntN(1000), 1+random.IntN(60)
			if i%100 == 0 {
				words = 2000 // overflow pages
			}
			text := strings.Repeat([]string{"secret ", "public ", "public "}[id%3], words)
			if _, err := tx.Exec("REPLACE INTO items (id, name) VALUES (?, ?)", id, fmt.Sprint(text, i)); err != nil {
				return err
			}
		}
		_, err := tx.Exec("UPDATE items SET name = '' WHERE id % 3 = 0")
		return err
	})
	mustEmptyLog(t, db)
	if secretsOnDisk(t, db) == 0 {
		t.Fatal("secure_delete alone left nothing to wipe")
	}
	return db
}

// wipeAround runs a script between the search and the rewrite.
func wipeAround(t *testing.T, script string) func(*DB) error {
	return func(db *DB) error {
		c, err := openConn(t.Context(), db.path, roleWipe)
		if err != nil {
			return err
		}
		defer func() { _ = c.close() }()
		w := tableWipe{db: db, conn: c, table: "items"}
		if err := w.search(t.Context(), math.MaxInt); err != nil {
			return err
		}
		if err := db.maintain(t.Context(), "test", func(c *conn) error { return c.script(script) }); err != nil {
			return err
		}
		if err := w.rewrite(t.Context()); err != nil {
			return err
		}
		if len(w.stale) == 0 {
			return fmt.Errorf("%s changed no stale page", script)
		}
		return nil
	}
}

func TestWipeFindsChangedPagesInADeepTree(t *testing.T) {
	db := withStaleCopies(t)
	fill(t, db, 5000)
	if err := wipeAround(t, "UPDATE items SET at = 2 WHERE id < 1000 AND id % 5 = 0")(db); err != nil {
		t.Fatal(err)
	}
	mustEmptyLog(t, db)
	if secretsOnDisk(t, db) != 0 {
		t.Error("copies are left")
	}
}

func TestWipeRemovesStaleCopiesAndNothingElse(t *testing.T) {
	for name, wipe := range map[string]func(*DB) error{
		"undisturbed":                    func(db *DB) error { return db.Wipe(t.Context(), math.MaxInt, "items", "parts") },
		"pages changed after the search": wipeAround(t, "UPDATE items SET at = 2 WHERE id % 5 = 0"),
		"pages moved after the search":   wipeAround(t, "DROP TABLE ballast; PRAGMA incremental_vacuum"),
	} {
		t.Run(name, func(t *testing.T) {
			db := withStaleCopies(t)
			before := itemNames(t, db)
			if err := wipe(db); err != nil {
				t.Fatal(err)
			}
			mustUpdate(t, db, func(tx *Tx) error { // the writer must not bring its cached pages back
				_, err := tx.Exec("UPDATE items SET at = 1")
				return err
			})
			mustEmptyLog(t, db)
			if n := secretsOnDisk(t, db); n != 0 {
				t.Errorf("%d copies are left", n)
			}
			if problems, err := db.IntegrityCheck(t.Context(), false); len(problems) > 0 || err != nil || !slices.Equal(before, itemNames(t, db)) {
				t.Errorf("rows have changed: %v, %v", problems, err)
			}
		})
	}
}

func TestWipeIsNoForeignWrite(t *testing.T) {
	db := withStaleCopies(t)
	for range 2 {
		if written, err := db.WrittenByOthers(t.Context()); written || err != nil {
			t.Fatalf("written by others: %t, %v", written, err)
		}
		if err := db.Wipe(t.Context(), math.MaxInt, "items"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWipeLosesNoConcurrentWrite(t *testing.T) {
	db, want := withStaleCopies(t), make([]string, 1000)
	written := make(chan error, 1)
	go func() {
		next := 0
		written <- db.Slices(t.Context(), "test", func(tx *Tx) (more bool, err error) {
			for end := next + 20; next < end && err == nil; next++ {
				id := next * 7 % len(want)
				want[id] = strings.Repeat(fmt.Sprint(id), 1+next*13%200)
				_, err = tx.Exec("REPLACE INTO items (id, name) VALUES (?, ?)", id, want[id])
			}
			return next < len(want), err
		})
	}()
	for last := false; !last; {
		last = len(written) > 0
		if err := db.Wipe(t.Context(), math.MaxInt, "items"); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	if problems, err := db.IntegrityCheck(t.Context(), false); len(problems) > 0 || err != nil || !slices.Equal(want, itemNames(t, db)) {
		t.Errorf("rows have changed: %v, %v", problems, err)
	}
}

// However damaged a page is, it is refused or keeps its header, its cell pointers and the cells that they point to.
func FuzzZeroUnused(f *testing.F) {
	f.Add([]byte("\x0d\x00\x10\x00\x01\x00\x0c\x00" + "\x00\x0c" + ".." + "cell" + "\x00\x00\x00\x08free"))
	f.Add([]byte("\x0d\x00\x0c\x00\x01\x00\x0c\x00" + "\x00\x10" + ".." + "\x00\x00\x00\x08cell"))
	f.Add([]byte("\x05\x00\x00\x00\x01\x00\x10\x00last" + "\x00\x10" + ".." + "cell"))
	f.Fuzz(func(t *testing.T, start []byte) {
		was := slices.Repeat([]byte{0xff}, 512) // SQLite's smallest page
		copy(was, start)
		page := slices.Clone(was)
		children, err := zeroUnused(page)
		if err != nil {
			return
		}
		pointers := 8 + 4*min(len(children), 1)
		end := pointers + 2*int(binary.BigEndian.Uint16(was[3:]))
		if !slices.Equal(page[:end], was[:end]) {
			t.Error("the header or a cell pointer has changed")
		}
		for at := pointers; at < end; at += 2 {
			if cell := binary.BigEndian.Uint16(was[at:]); !slices.Equal(page[cell:cell+4], was[cell:cell+4]) {
				t.Errorf("the cell at %d has changed", cell)
			}
		}
	})
}
