package plain

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
)

func TestOnlyEqualFilesAreLinked(t *testing.T) {
	dir, then := t.TempDir(), time.Unix(1e9, 0)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Mkdir(filepath.Join(dir, controlDir), 0o700))
	files := []struct {
		name, text string
		mode       os.FileMode
		mtime      time.Time
		linked     bool
	}{
		{"first", "film", 0o600, then, true},
		{"equal", "film", 0o600, then, true},
		{"other bytes", "firm", 0o600, then, false},
		{"other mode", "film", 0o700, then, false},
		{"other time", "film", 0o600, then.Add(time.Second), false},
	}
	q := &archivepb.LinkRequest{RootId: "content", Links: []*archivepb.RootLink{{Path: "missing", SameAs: "first"}}}
	for _, f := range files {
		check(os.WriteFile(filepath.Join(dir, f.name), []byte(f.text), f.mode))
		check(os.Chtimes(filepath.Join(dir, f.name), f.mtime, f.mtime))
		q.Links = append(q.Links, &archivepb.RootLink{Path: f.name, SameAs: "first"})
	}
	root, err := beneath.Open(dir, beneath.Options{})
	check(err)
	defer root.Close()
	b, err := New(Options{Roots: []Root{{ID: "content", Dir: root}}})
	check(err)
	check(b.MakeLinks(t.Context(), q, nil))

	first, err := os.Stat(filepath.Join(dir, "first"))
	check(err)
	for _, f := range files {
		st, err := os.Stat(filepath.Join(dir, f.name))
		check(err)
		if os.SameFile(first, st) != f.linked {
			t.Errorf("%s: linked is %v", f.name, !f.linked)
		}
	}
}
