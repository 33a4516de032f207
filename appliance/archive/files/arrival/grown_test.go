package arrival

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
)

func TestDoubtGoesBackBehindTheLastFlushes(t *testing.T) {
	needs.Linux(t)
	root, err := beneath.Open(t.TempDir(), beneath.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	var record []byte
	var files int
	var bytes int64
	dir, err := Open(t.Context(), Options{Root: root, Dir: "job", Files: []File{{Name: "payload/0", Bytes: 40, Data: 40}},
		Keep: func(_ context.Context, r []byte) error { record = r; return nil }, Progress: func(n int, logical, _ int64) { files, bytes = n, logical }})
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for _, size := range []int{10, 20, 30, 40} {
		wrote := os.WriteFile(filepath.Join(dir.Path(), "payload/0"), make([]byte, size), 0o600)
		if grown, err := dir.Grown(0); !grown || errors.Join(wrote, err, dir.flush(t.Context())) != nil {
			t.Fatal(size, grown, wrote, err)
		}
	}
	dir.Doubt(0)
	if err := dir.Finish(t.Context()); err != nil || decode(record, 1)[0] != 20 || files != 0 || bytes != 20 {
		t.Errorf("%v; on record %v, progress %d files and %d bytes", err, decode(record, 1), files, bytes)
	}
}
