package backup_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestCopiesOfOneSecondAreBothKeptAndRestore(t *testing.T) {
	d, now := backup.Directory{DB: storetest.Open(t)}, time.Now()
	if err := os.MkdirAll(filepath.Join(d.Path(), ".unfinished", "copy.db"), 0o700); err != nil { // in the way, as after a crash
		t.Fatal(err)
	}
	first, err1 := d.Add(t.Context(), now)
	second, err2 := d.Add(t.Context(), now)
	listed, err3 := d.List()
	entries, _ := os.ReadDir(d.Path())
	if err1 != nil || err2 != nil || err3 != nil || len(entries) != 4 || len(listed) != 2 || listed[0] != second || listed[1] != first {
		t.Fatalf("listed %v of %v: %v, %v, %v", listed, entries, err1, err2, err3)
	}
	if _, err := store.Restore(t.Context(), first.Path, filepath.Join(t.TempDir(), "signalbox.db"), now); err != nil {
		t.Error(err)
	}
}

// damaging is a database whose copies end in rubbish.
type damaging struct{ *store.DB }

func (d damaging) Backup(ctx context.Context, path string) error {
	if err := d.DB.Backup(ctx, path); err != nil {
		return err
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	copy(b[len(b)/2:], bytes.Repeat([]byte{0xff}, len(b)))
	return os.WriteFile(path, b, 0o600)
}

func TestRefusedCopyLeavesNothing(t *testing.T) {
	db := storetest.Open(t)
	for want, d := range map[fault.Code]backup.Directory{fault.Conflict: {DB: db, Reserve: 1 << 62}, fault.Unavailable: {DB: damaging{db}}} {
		_, err := d.Add(t.Context(), time.Now())
		if left, _ := os.ReadDir(d.Path()); fault.CodeOf(err) != want || len(left) > 0 {
			t.Errorf("%v, want %s; left %v", err, want, left)
		}
	}
}
