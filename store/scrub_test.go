package store

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// holdLog reads as Litestream does: it lets go only in restart, where it checkpoints and has the next commit restart the log.
func holdLog(t *testing.T, db *DB) (restart func()) {
	c, err := openConn(t.Context(), db.path, roleCheckpoint)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.close() })
	hold := func(before string) {
		if err := c.script(before + "BEGIN DEFERRED; SELECT count(*) FROM items"); err != nil {
			t.Fatal(err)
		}
	}
	hold("")
	return func() {
		hold("ROLLBACK; PRAGMA wal_checkpoint(PASSIVE); ")
		mustUpdate(t, db, insert("after the restart"))
	}
}

func TestScrubLogFinishesBesideAReaderThatNeverLeaves(t *testing.T) {
	db := openTest(t, withoutUpkeep)
	restart := holdLog(t, db)
	mustUpdate(t, db, insert(strings.Repeat("secret ", 200_000))) // more than a slice
	mustUpdate(t, db, func(tx *Tx) error {
		_, err := tx.Exec("DELETE FROM items")
		return err
	})
	mark, err := db.MarkLog()
	if err != nil {
		t.Fatal(err)
	}
	if done, err := db.ScrubLog(t.Context(), mark); done || err != nil {
		t.Fatalf("before the restart: %t, %v", done, err)
	}
	restart()
	const cut = logHeaderBytes + 300*frameBytes + 1000 // within a frame, as journal_size_limit cuts
	if err := os.Truncate(db.check.wal, cut); err != nil || secretsOnDisk(t, db) == 0 {
		t.Fatalf("nothing is left to scrub: %v", err)
	}
	if done, err := db.ScrubLog(t.Context(), mark); !done || err != nil {
		t.Fatalf("after the restart: %t, %v", done, err)
	}
	if secretsOnDisk(t, db) != 0 || fileSize(db.check.wal) != cut {
		t.Errorf("%d copies are left, and %d bytes of log", secretsOnDisk(t, db), fileSize(db.check.wal))
	}

	mustUpdate(t, db, insert("after the scrub"))
	crashed := tempOptions(t)
	crashed.Path = db.path + ".crashed"
	for _, suffix := range []string{"", "-wal"} {
		content, err := os.ReadFile(db.path + suffix)
		if err := errors.Join(err, os.WriteFile(crashed.Path+suffix, content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	got := itemNames(t, openWith(t, crashed))
	if !slices.Equal(got, []string{"after the restart", "after the scrub"}) {
		t.Errorf("recovered from the log: %.40q", got)
	}
}

func TestVacuumReportsAReaderInItsWay(t *testing.T) {
	db := openTest(t, withoutUpkeep)
	holdLog(t, db)
	fill(t, db, 10)
	if shrunk, err := db.Vacuum(t.Context()); shrunk || err != nil {
		t.Errorf("shrunk: %t, %v", shrunk, err)
	}
}

// withoutUpkeep keeps the checkpointer from emptying the log by itself.
func withoutUpkeep(o *Options) { o.Limits.IdleAfter = time.Hour }

func flipBit(t *testing.T, path string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var b [1]byte
	_, readErr := f.ReadAt(b[:], offset)
	b[0] ^= 4
	_, err = f.WriteAt(b[:], offset)
	if err := errors.Join(readErr, err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestScrubLogKeepsLivePagesWhateverBitIsWrong(t *testing.T) {
	t.Parallel()
	db := openTest(t, withoutUpkeep)
	holdLog(t, db)
	mustUpdate(t, db, insert("acknowledged"))
	mark, err := db.MarkLog()
	if err != nil {
		t.Fatal(err)
	}
	want, _ := os.ReadFile(db.check.wal)
	for offset := int64(2); offset < logHeaderBytes+frameHeaderBytes; offset += 4 { // each field of both headers
		if offset > logHeaderBytes {
			mark = LogMark{1} // of an earlier pass, so that the frames are visited
		}
		flipBit(t, db.check.wal, offset)
		done, err := db.ScrubLog(t.Context(), mark)
		flipBit(t, db.check.wal, offset)
		if got, _ := os.ReadFile(db.check.wal); !slices.Equal(got, want) {
			t.Fatalf("byte %d: live frames were overwritten", offset)
		}
		if offset < logHeaderBytes && (done || err == nil) {
			t.Errorf("byte %d: a corrupt header gave %t, %v", offset, done, err)
		}
	}
}

func TestScrubLogReplacesACorruptHeader(t *testing.T) {
	db := openTest(t, withoutUpkeep)
	mustUpdate(t, db, insert("acknowledged"))
	flipBit(t, db.check.wal, 16)
	if done, err := db.ScrubLog(t.Context(), LogMark{}); !done || err != nil {
		t.Fatalf("%t, %v", done, err)
	}
	if got := itemNames(t, db); len(got) != 1 || fileSize(db.check.wal) != 0 {
		t.Errorf("%q, and %d bytes of log", got, fileSize(db.check.wal))
	}
}
