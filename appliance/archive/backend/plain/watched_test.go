//go:build linux

package plain

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/kit/clock"
)

// laterClock is ahead of every file's time, so that none has to age.
type laterClock struct {
	clock.Clock
	waited time.Duration
}

func (c *laterClock) Now() time.Time         { return c.Clock.Now().Add(time.Hour) }
func (c *laterClock) Elapsed() time.Duration { return c.waited }

// watchRig has one hashed folder.
type watchRig struct {
	*Backend
	t     *testing.T
	dir   string
	clock *laterClock
	stats atomic.Int64
}

func newWatchRig(t *testing.T, onlyCopies bool) *watchRig {
	r := &watchRig{t: t, dir: t.TempDir(), clock: &laterClock{Clock: clock.System()}}
	testkit.NoError(t, os.MkdirAll(r.at("photos/2026/may"), 0o755), os.WriteFile(r.at("photos/2026/may/a"), []byte("a"), 0o644),
		os.WriteFile(r.at("photos/b"), []byte("b"), 0o644))
	root := beneathtest.Open(t, r.dir, func(op beneath.Op, name string) error {
		if op == beneath.OpStat && name == "photos/b" {
			r.stats.Add(1)
		}
		return nil
	})
	watch, err := beneath.NewWatch(t.Context(), root)
	if err != nil {
		t.Skip(err)
	}
	watch.Close()
	r.Backend = testkit.Must(New(Options{Roots: []Root{{ID: "backup", Dir: root}}, OnlyCopies: onlyCopies, Clock: r.clock}))
	t.Cleanup(func() {
		if r.watched.watch != nil {
			r.watched.watch.Close()
		}
	})
	for range 2 {
		if !r.walks() {
			t.Error("a listing without digests was repeated")
		}
	}
	testkit.Must(r.ContentTree(t.Context(), archive.FolderID("backup", "photos"), backend.TreeOptions{}))
	r.walks()
	return r
}

func (r *watchRig) at(name string) string { return filepath.Join(r.dir, name) }

// walks makes a routine listing.
func (r *watchRig) walks() bool {
	r.stats.Store(0)
	testkit.Must(r.ListRoutinely(r.t.Context(), r.ListResources))
	return r.stats.Load() > 0
}

func TestARoutineListingWalksOnlyAfterAChange(t *testing.T) {
	const file = "photos/2026/may/a"
	for name, change := range map[string]func(*watchRig) error{
		"write":      func(r *watchRig) error { return os.WriteFile(r.at(file), []byte("x"), 0o644) },
		"truncate":   func(r *watchRig) error { return os.Truncate(r.at(file), 0) },
		"remove":     func(r *watchRig) error { return os.Remove(r.at(file)) },
		"move out":   func(r *watchRig) error { return os.Rename(r.at(file), filepath.Join(t.TempDir(), "a")) },
		"chmod":      func(r *watchRig) error { return os.Chmod(r.at(file), 0o600) },
		"touch":      func(r *watchRig) error { return os.Chtimes(r.at(file), time.Time{}, time.Unix(1e9, 0)) },
		"mkdir":      func(r *watchRig) error { return os.Mkdir(r.at("photos/2026/may/new"), 0o755) },
		"new folder": func(r *watchRig) error { return os.Mkdir(r.at("trips"), 0o755) },
		"a day": func(r *watchRig) error {
			r.clock.waited = watchedFor
			return nil
		},
		"what another listing has found": func(r *watchRig) error {
			link := filepath.Join(t.TempDir(), "link")
			testkit.NoError(t, os.Link(r.at(file), link), os.WriteFile(link, []byte("longer"), 0o644))
			_, err := r.ListResources(t.Context())
			return err
		},
	} {
		r := newWatchRig(t, true)
		testkit.Must(os.ReadFile(r.at(file)))
		testkit.Must(r.ListResources(t.Context()))
		if r.walks() {
			t.Errorf("%s: walked before the change", name)
		}
		testkit.NoError(t, change(r))
		if !r.walks() {
			t.Errorf("%s: not noticed", name)
		}
	}
}

func TestASourceIsWalkedEachTime(t *testing.T) {
	if !newWatchRig(t, false).walks() {
		t.Error("it was not")
	}
}
