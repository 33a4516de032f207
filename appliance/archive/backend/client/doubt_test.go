package client_test

import (
	"os"
	"testing"

	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestAFileUnderAnotherNameIsLacking(t *testing.T) {
	eachMock(t, "", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("")
		r.p.Seed(t, s.raw, clienttest.Torrent{})
		lacks := func(r *rig, want uint64, when string) {
			t.Helper()
			list := r.list().Resources
			must(t, r.Doubt(t.Context(), list, false))
			if m := list[0]; m.SelectedBytes-m.CompletedSelectedBytes != want || m.Problem != "" {
				t.Errorf("%s: want %d bytes lacking: %v", when, want, m)
			}
		}
		lacks(r, 0, "as seeded")
		must(t, os.Rename(r.dir+"/show/a", r.dir+"/show/d/a"))
		lacks(r, 50_000, "moved")
		lacks(r.with(nil), 50_000, "moved before the daemon started")
		must(t, os.Rename(r.dir+"/show/d/a", r.dir+"/show/a"))
		lacks(r, 0, "moved back")
		r.tree(s)
		must(t, os.Rename(r.dir+"/show/a", r.dir+"/show/A1"))
		lacks(r, 50_000, "renamed after its tree was read")
	})
}

func TestListingsFollowTheSelection(t *testing.T) { eachMock(t, "", listingsFollowTheSelection) }

func listingsFollowTheSelection(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{})
	r.list()
	for _, watched := range []bool{false, true} {
		for _, c := range []struct {
			change  client.Changes
			routine bool
			bytes   uint64
		}{
			{client.Changes{Unwanted: []int{1}}, false, 80_000},
			{client.Changes{Wanted: []int{1}}, true, 150_001}, // as when a killed client has lost the change
		} {
			if watched {
				r.tree(s)
			}
			partial := c.change.Unwanted != nil
			must(t, r.p.Driver.Arrange(t.Context(), s.hash, client.Add{Dir: r.dir}, c.change))
			r.p.Eventually(t, "the selection", func() bool { return r.p.Files(t, s.hash)[1].Wanted != partial })
			for range 2 {
				list := r.list().Resources
				must(t, r.Doubt(t.Context(), list, c.routine))
				if m := list[0]; m.SelectedBytes != c.bytes || m.CompletedSelectedBytes != c.bytes || m.PartialSelection != partial {
					t.Fatalf("watched %v, %+v: %v", watched, c, m)
				}
			}
		}
	}
}
