package client_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/kit/clock"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// library is a client's torrents of 20 files each, and a backend that counts what it does on their disk.
type library struct {
	*client.Backend
	clock.Clock
	dir   string
	ahead time.Duration
	calls atomic.Int64
}

func (l *library) Now() time.Time { return l.Clock.Now().Add(l.ahead) }

// unchecked is a client that has stopped a library's first torrent and has not looked at its files.
type unchecked struct{ client.Driver }

func (u unchecked) List(ctx context.Context) ([]client.Torrent, error) {
	return u.blind(u.Driver.List(ctx))
}

func (u unchecked) Get(ctx context.Context, handles ...string) ([]client.Torrent, error) {
	return u.blind(u.Driver.Get(ctx, handles...))
}

func (unchecked) blind(list []client.Torrent, err error) ([]client.Torrent, error) {
	for i := range list {
		if t := &list[i]; t.Name == "0" { // not the probe of the path map
			t.Activity, t.Complete, t.LeftBytes = client.Stopped, false, t.WantedBytes
		}
	}
	return list, err
}

func newLibrary(t testing.TB, torrents int) *library {
	return newLibraryOf(t, torrents, func(d client.Driver) client.Driver { return d })
}

func newLibraryOf(t testing.TB, torrents int, driver func(client.Driver) client.Driver) *library {
	p := clienttest.Mock(t, "qbittorrent 5.3.0", clienttest.Options{})
	l := &library{Clock: p.Clock(), dir: p.Downloads}
	var entries []torrenttest.Entry
	for i := range 20 {
		entries = append(entries, torrenttest.Entry{Path: fmt.Sprintf("%02d", i), Data: []byte("xy")})
	}
	entries[19].Path = "subs/19"
	for i := range torrents {
		torrenttest.Lay(t, fmt.Sprint(l.dir, "/", i), entries)
		p.Mock.Fill(clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: fmt.Sprint(i)}, entries))
	}
	root, err := beneath.Open(l.dir, beneath.Options{Hook: func(beneath.Op, string) error {
		l.calls.Add(1)
		return nil
	}})
	must(t, err)
	t.Cleanup(func() { root.Close() })
	l.Backend, err = client.New(client.Options{Driver: driver(p.Driver), Roots: []client.Root{{ID: "main", Dir: root}}, Clock: l})
	must(t, err)
	return l
}

// list is a listing as a daemon answers it.
func (l *library) list(t testing.TB, routine bool) (incomplete int, calls int64) {
	l.calls.Store(0)
	list, err := l.ListResources(t.Context())
	must(t, err)
	must(t, l.Doubt(t.Context(), list.Resources, routine))
	for _, m := range list.Resources {
		if m.CompletedSelectedBytes < m.SelectedBytes {
			incomplete++
		}
	}
	return incomplete, l.calls.Load()
}

func TestRoutineListingsLookAtDirectoriesAlone(t *testing.T) {
	t.Parallel()
	l := newLibrary(t, 5)
	want := func(routine bool, incomplete int, when string) {
		t.Helper()
		if got, _ := l.list(t, routine); got != incomplete {
			t.Errorf("%s: %d torrents are incomplete, want %d", when, got, incomplete)
		}
	}
	spares := func(when string) {
		t.Helper()
		if _, calls := l.list(t, true); calls > 5*2+1 {
			t.Errorf("%s: %d calls to the disk", when, calls)
		}
	}
	must(t, os.Chtimes(l.dir+"/0/subs", old, old)) // so that the change below has another time, however coarse the clock
	want(true, 0, "at first")
	spares("unchanged")

	list, err := l.ListResources(t.Context())
	must(t, err)
	_, err = l.Check(t.Context(), list.Resources[0].Resource.ResourceId, nil)
	must(t, err)
	l.ahead += time.Hour
	spares("an hour after a torrent was read")

	must(t, os.Remove(l.dir+"/0/subs/19"))
	want(true, 1, "without a file")
	must(t, os.Truncate(l.dir+"/1/00", 1))
	want(false, 2, "with a short file, for a person")
	want(true, 2, "with that file, from then on")
	must(t, os.Truncate(l.dir+"/2/00", 1))
	l.ahead += 24 * time.Hour
	want(true, 3, "a day after another was cut short")
}

// only is the ID of a library's one torrent.
func (l *library) only(t *testing.T) string {
	list, err := l.ListResources(t.Context())
	must(t, err)
	return list.Resources[0].Resource.ResourceId
}

func TestRoutineListingsDoNotGoBackToAnOlderWalk(t *testing.T) {
	t.Parallel()
	for _, steps := range []string{"look cut", "cut look touch", "look walk cut"} {
		l := newLibrary(t, 1)
		l.list(t, true)
		for step := range strings.FieldsSeq(steps) {
			switch step {
			case "look":
				_, err := l.ContentTree(t.Context(), l.only(t), backend.TreeOptions{})
				must(t, err)
			case "walk": // as beside the watch of a torrent with too many files to watch them all
				list, err := l.ListResources(t.Context())
				must(t, err)
				list.Resources[0].ContentRevision = ""
				must(t, l.Doubt(t.Context(), list.Resources, true))
			case "cut":
				must(t, os.Truncate(l.dir+"/0/00", 1))
			case "touch":
				must(t, os.Chtimes(l.dir+"/0/01", old, old))
			}
		}
		if incomplete, _ := l.list(t, true); incomplete != 1 {
			t.Errorf("%s: the torrent is listed as complete", steps)
		}
	}
}

func TestWhatWasReadAgainstTheClientsWordStaysListed(t *testing.T) {
	t.Parallel()
	l := newLibraryOf(t, 1, func(d client.Driver) client.Driver { return unchecked{d} })
	_, err := l.Check(t.Context(), l.only(t), nil)
	must(t, err)
	for hours := range 2 {
		if incomplete, _ := l.list(t, true); incomplete != 0 {
			t.Errorf("%d hours after it was read whole, the torrent is listed as incomplete", hours)
		}
		l.ahead += time.Hour
	}
}

// BenchmarkLibrary lists 5,000 unchanged torrents with 100,000 files. The mock's work is part of the time.
func BenchmarkLibrary(b *testing.B) {
	l := newLibrary(b, 5000)
	l.list(b, false)
	for _, routine := range []bool{false, true} {
		b.Run(fmt.Sprint("routine=", routine), func(b *testing.B) {
			var calls int64
			for b.Loop() {
				_, calls = l.list(b, routine)
			}
			b.ReportMetric(float64(calls), "disk-calls/op")
		})
	}
}
