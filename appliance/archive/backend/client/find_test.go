package client_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestFindingFollowsTheClient(t *testing.T) { eachMock(t, "", findingFollowsTheClient) }

// findingFollowsTheClient changes the client behind the back of a backend that lists it only once.
func findingFollowsTheClient(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	r.list()
	s := r.lay("")
	finds := func(r *rig, dir string, want int) {
		t.Helper()
		for _, w := range []backend.Wanted{{IDs: []string{s.id, "torrent:none"}}, {Text: "SHO"}, {Identity: &archivepb.ResourceIdentity{InfohashV1: s.hash}}} {
			r.p.Eventually(t, "what is found", func() bool {
				l, err := r.FindResources(t.Context(), w)
				must(t, err)
				return len(l.Resources) == want && (want == 0 || l.Resources[0].RelativeDir == dir && l.Resources[0].FileCount == 3)
			})
		}
	}
	finds(r, "", 0)
	handle := r.p.Seed(t, s.raw, clienttest.Torrent{Stopped: true}).Handle
	r = r.with(func(o *client.Options) { o.Driver = r.p.NewDriver(t, r.p.Password) })
	finds(r, "", 1)

	if r.p.Mock != nil {
		r.p.Mock.Idle()
	}
	if !r.qbittorrent() {
		r.p.Do(t, "torrent-set-location", map[string]any{"ids": []string{handle}, "location": r.dir + "/moved", "move": true})
		finds(r, "moved", 1)
	}
	must(t, r.p.Driver.Remove(t.Context(), handle))
	finds(r, "", 0)
	if tracker, ok := r.options.Driver.(client.Tracker); ok {
		if list, err := tracker.Track(t.Context()); err != nil || len(list) > 0 {
			t.Errorf("after the removal: %v, %v", list, err)
		}
	}
	r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{Stopped: true})
	finds(r, "", 1)
}

func TestHybridIsFoundByItsID(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	s := r.make(torrenttest.Options{Version: torrenttest.Hybrid})
	r.p.Mock.Fill(s.raw)
	if l, err := r.FindResources(t.Context(), backend.Wanted{IDs: []string{s.id}}); err != nil || len(l.Resources) != 1 {
		t.Errorf("%v, %v", l, err)
	}
}

func TestRestartedTransmissionIsListedAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("transmission 4.1.4"), clienttest.Options{})
	r.list()
	fill(r.p, 1)
	r.p.Mock.Idle()
	r.p.Mock.EndSessions()
	if l, err := r.FindResources(t.Context(), backend.Wanted{Text: "film"}); err != nil || len(l.Resources) != 1 {
		t.Errorf("%v, %v", l, err)
	}
}

// A large client's folders are read once for all previews, and again by whoever takes files away and after a listing.
func TestLinksInALargeClient(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("transmission 4.1.4"), clienttest.Options{})
	s := r.lay("")
	r.add(s.at(""))
	fill(r.p, 101)
	link := func(top string) {
		must(t, os.RemoveAll(filepath.Join(r.dir, top)), os.Symlink("show", filepath.Join(r.dir, top)))
	}
	shared := func(o backend.TreeOptions, want ...string) {
		t.Helper()
		tree, err := r.ContentTree(t.Context(), s.id, o)
		must(t, err)
		if slices.Sort(want); !slices.Equal(tree.Header.SharedWith, want) {
			t.Errorf("%+v: shared with %v, want %v", o, tree.Header.SharedWith, want)
		}
	}
	must(t, os.Mkdir(r.dir+"/old", 0o755), os.Mkdir(r.dir+"/older", 0o755))
	old, older := r.crossSeed("old"), r.crossSeed("older")
	shared(backend.TreeOptions{})
	r.p.Mock.Idle()

	link("new")
	link("old")
	added := r.crossSeed("new")
	shared(backend.TreeOptions{}, added)
	shared(backend.TreeOptions{Thorough: true, NoSharers: true}, added, old)
	link("older")
	r.list()
	shared(backend.TreeOptions{}, added, old, older)
}
