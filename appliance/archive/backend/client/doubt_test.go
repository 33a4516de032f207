package client_test

import (
	"os"
	"testing"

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
