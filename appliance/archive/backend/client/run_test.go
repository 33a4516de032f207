package client_test

import (
	"os"
	"testing"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/client"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

const seeding = archivepb.BackendState_BACKEND_STATE_SEEDING

func TestForcedTorrentStaysForced(t *testing.T) { eachMock(t, "qb", forcedTorrentStaysForced) }

func forcedTorrentStaysForced(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	s := r.lay("")
	r.p.Seed(t, s.raw, clienttest.Torrent{})
	r.p.Do(t, "torrents/setForceStart", map[string]any{"hashes": s.hash, "value": "true"})
	r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Forced })
	must(t, r.Quiesce(t.Context(), s.id))
	if now := r.says(s); !now.Forced || now.Activity != client.Running {
		t.Errorf("it is under its share limits: %+v", now)
	}
	must(t, r.Unquiesce(t.Context(), s.id, seeding))
	r.removeAndRestore(s)
	if !r.says(s).Forced {
		t.Error("it is not forced after the restore")
	}
}

// wantRunning asks until a mock has done all that it was told.
func (r *rig) wantRunning(s show) {
	r.t.Helper()
	for range 5 {
		r.says(s)
	}
	if now := r.says(s); now.Activity != client.Running {
		r.t.Errorf("it does not run again: %+v", now)
	}
}

func TestUnquiesceWaitsForACheck(t *testing.T) {
	eachMock(t, "", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("")
		r.p.Seed(t, s.raw, clienttest.Torrent{})
		must(t, r.Quiesce(t.Context(), s.id), r.p.Driver.Recheck(t.Context(), s.hash))
		if r.qbittorrent() {
			r.says(s) // its answer from before
		}
		must(t, r.Unquiesce(t.Context(), s.id, seeding))
		r.wantRunning(s)
	})
}

func TestUnquiesceAfterAStopThatBrokeOffACheck(t *testing.T) {
	eachMock(t, "", func(t *testing.T, start starter) {
		for _, isIntact := range []bool{true, false} {
			r := newRig(t, start, clienttest.Options{})
			s := r.lay("")
			r.p.Seed(t, s.raw, clienttest.Torrent{})
			must(t, r.Quiesce(t.Context(), s.id))

			// The client is left as by a check that has not reached this file.
			file, aside := r.dir+"/show/a", t.TempDir()+"/a"
			must(t, os.Rename(file, aside), r.p.Driver.Recheck(t.Context(), s.hash))
			r.p.Await(t, s.hash, func(t client.Torrent) bool { return t.Activity == client.Stopped && !t.Complete })
			if isIntact {
				must(t, os.Rename(aside, file))
			}

			must(t, r.Unquiesce(t.Context(), s.id, seeding))
			if isIntact {
				r.wantRunning(s)
			} else if got := r.says(s); got.Activity != client.Stopped {
				t.Errorf("without its file, the client says %+v", got)
			}
		}
	})
}

func TestUnquiesceAfterAStopThatDoesNotShowYet(t *testing.T) {
	eachMock(t, "qb", func(t *testing.T, start starter) {
		r := newRig(t, start, clienttest.Options{})
		s := r.lay("")
		r.p.Seed(t, s.raw, clienttest.Torrent{})
		told := false
		r.p.Mock.Fail(func(call string) bool {
			fails := told
			told = told || call == "torrents/stop" || call == "torrents/pause"
			return fails
		})
		wantError(t, r.Quiesce(t.Context(), s.id), "BACKEND_UNAVAILABLE", "500")
		r.p.Mock.Fail(nil)
		must(t, r.with(nil).Unquiesce(t.Context(), s.id, seeding))
		r.wantRunning(s)
	})
}
