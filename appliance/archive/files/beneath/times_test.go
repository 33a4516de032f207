//go:build linux

package beneath_test

import (
	"math"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// `make emulate` runs the tests named TestWide on 32 bits too.

func TestWideTimesAreKept(t *testing.T) {
	r := beneathtest.Open(t, t.TempDir())
	must(t, r.Mkdir("dir", 0o700))
	must(t, r.Symlink("file", "link"))
	file, err := r.Create("file", 0o600)
	must(t, err)
	defer file.Close()
	setters := map[string]func(time.Time) error{
		"file": file.SetMtime,
		"link": func(at time.Time) error { return r.SetTime("link", at) },
		"dir":  func(at time.Time) error { return r.SetTime("dir", at) },
	}
	for _, year := range []int{1960, 2040, 2200} {
		want := time.Date(year, 6, 1, 8, 0, 0, 123_456_789, time.UTC)
		for name, set := range setters {
			must(t, set(want))
			got, err := r.Lstat(name)
			must(t, err)
			if !got.Mtime().Equal(want) {
				t.Errorf("%s is of %v, want %v", name, got.Mtime(), want)
			}
		}
	}
}

func TestWideOffsetsAreKept(t *testing.T) {
	const offset = 5 << 30
	dir := t.TempDir()
	r := beneathtest.Open(t, dir)
	written, err := r.Create("film", 0o600)
	must(t, err)
	_, err = written.WriteAt([]byte("the end!"), offset)
	must(t, err, written.Truncate(offset+7), written.Close())
	info, err := os.Stat(filepath.Join(dir, "film"))
	must(t, err)

	file, err := r.Open("film")
	must(t, err)
	defer file.Close()
	st, err := file.Stat()
	must(t, err)
	if st.Size != offset+7 || info.Size() != st.Size {
		t.Fatalf("the sizes are %d and %d, want %d", st.Size, info.Size(), int64(offset+7))
	}
	start, end, err := file.NextData(0, st.Size)
	must(t, err)
	if start != offset || end != st.Size {
		t.Errorf("the data lies from %d to %d", start, end)
	}
	text := make([]byte, 7)
	_, err = file.ReadAt(text, offset)
	must(t, err)
	if string(text) != "the end" {
		t.Errorf("read %q", text)
	}
}

func TestProbeFindsTheRangeOfTimes(t *testing.T) {
	t.Run("a file system that ends in 2038", func(t *testing.T) {
		dir := t.TempDir()
		beneathtest.MountShortTimes(t, dir)
		m := probed(t, dir)
		if m.FirstMtime.Unix() != math.MinInt32 || m.LastMtime.Unix() != math.MaxInt32 {
			t.Errorf("from %v to %v", m.FirstMtime, m.LastMtime)
		}
	})
	t.Run("one without limits", func(t *testing.T) {
		if m := probed(t, beneathtest.Tmpfs(t, 16<<20)); !m.FirstMtime.IsZero() || !m.LastMtime.IsZero() {
			t.Errorf("from %v to %v", m.FirstMtime, m.LastMtime)
		}
	})
	t.Run("one that takes no time", func(t *testing.T) {
		m, err := beneathtest.Open(t, t.TempDir(), beneathtest.Always(beneath.OpSetTime, "", syscall.EPERM)).Probe(t.Context())
		must(t, err)
		if !m.FirstMtime.IsZero() || !m.LastMtime.IsZero() {
			t.Errorf("from %v to %v", m.FirstMtime, m.LastMtime)
		}
	})
}
