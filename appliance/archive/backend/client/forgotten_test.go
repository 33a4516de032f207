package client_test

import (
	"testing"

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
