package client_test

import (
	"os"
	"slices"
	"testing"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestForgottenAdditionIsDropped(t *testing.T) {
	eachMock(t, "transmission", forgottenAdditionIsDropped)
}

func (r *rig) wantDropped(s show, a backend.Addition, finished, want bool) {
	r.t.Helper()
	recorded := false
	dropped, err := r.DropForgotten(r.t.Context(), s.id, a, finished, func() error {
		r.says(s) // the record comes before the removal
		recorded = true
		return nil
	})
	if _, listed := r.p.Torrent(r.t, s.hash); err != nil || dropped != want || recorded != want || listed == want {
		r.t.Fatalf("dropped %v, recorded %v, listed %v, %v; want dropped %v", dropped, recorded, listed, err, want)
	}
}

func forgottenAdditionIsDropped(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("tv")
	a := s.at("tv")
	a.Labels = []string{"keep"}
	same := untouched(t, r.dir)
	r.add(a)
	r.wantDropped(s, a, true, false)

	r.p.Kill(t, func() {})
	got := r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Activity != client.Checking })
	if downloads := got.Activity == client.Running && !got.Complete && got.Dir == r.dir; len(got.Labels) > 0 || downloads != (r.p.Version < "4") {
		t.Fatalf("after the kill: %+v", got)
	}
	r.wantDropped(s, a, false, false) // nothing shows that an unfinished addition made this entry
	r.wantDropped(s, a, true, true)
	same()

	a.Labels = nil
	r.add(a)
	r.p.SetLocation(t, s.hash, r.dir) // where a killed 3.00 has it too, but with its files
	r.wantDropped(s, a, true, false)
}

func TestStartedCopySurvivesAKill(t *testing.T) {
	eachMock(t, "transmission", startedCopySurvivesAKill)
}

func startedCopySurvivesAKill(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	r.dir += "/root" // not the default folder
	s := r.lay("")
	r = r.with(func(o *client.Options) { o.Roots = rootAt(t, r.dir) })
	a, partial := r.withoutTheMiddle(s)
	a.Labels = []string{"keep"}
	survives := func(when string, middle bool) {
		t.Helper()
		r.p.Kill(t, func() {})
		got := r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Activity != client.Checking })
		if list := r.p.Files(t, s.hash); got.Dir != r.dir || !slices.Equal(got.Labels, a.Labels) || list[1].Wanted != middle {
			t.Fatalf("killed after %s: %+v with the files %+v", when, got, list)
		}
		r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Complete })
	}
	r.add(a)
	r.activate(s)
	survives("the addition", false)

	name := r.dir + "/show/" + files()[1].Path
	must(t, os.Remove(partial), os.WriteFile(name, files()[1].Data, 0o644), os.Chtimes(name, old, old))
	must(t, r.Select(t.Context(), s.id, archive.Indices(1)))
	must(t, r.p.Driver.Start(t.Context(), s.hash)) // as an interrupted Activate leaves it
	r.activate(s)
	survives("a wider selection", true)

	r.activate(s)
	_, err := r.RemoveEntry(t.Context(), s.id, "job")
	must(t, err, r.restore(s))
	survives("a restore", true)
}
