package e2e

import (
	"fmt"
	"testing"

	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestJobAsksForItsOwnTorrent counts the torrents that the clients describe, and the rows that the server stores, for one copy.
func TestJobAsksForItsOwnTorrent(t *testing.T) {
	t.Parallel()
	const library = 150
	r := newClientRig(t)
	from, to := r.mocked("from", "transmission 4.1.4"), r.mocked("to", "qbittorrent 5.3.0")
	r.startAll()
	r.between(from, to)
	r.seed(from, "first", torrenttest.V1, clienttest.Torrent{})
	r.seed(from, "another", torrenttest.V1, clienttest.Torrent{})
	r.await(r.startJob(r.copying("first", nil)).ID, "completed") // proves the paths, which takes a listing
	r.rest()
	for _, h := range r.holders {
		for i := range library {
			h.program.Mock.Fill(clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: fmt.Sprint("film ", i)},
				[]torrenttest.Entry{{Path: "f", Data: []byte("x")}}))
		}
		r.resource(h.machine, "film 0")
	}
	request := r.transfer("another", map[string]any{"destination": map[string]any{"root": "to-content"}})
	before := r.Count(`SELECT max(first_query) FROM daemon_resources`)
	for _, h := range r.holders {
		h.program.Mock.Idle()
		h.program.Mock.Described()
		h.program.Mock.Calls()
	}

	r.await(r.startJob(r.preview(request)).ID, "completed")
	r.rest()
	for _, h := range r.holders {
		if n := h.program.Mock.Described(); n == 0 || n >= library {
			t.Errorf("%s has described %d torrents", h.program.Kind, n)
		}
	}
	// qBittorrent before 4.6 compares all its torrents for each of these, however few have changed.
	lists := 0
	for _, call := range to.program.Mock.Calls() {
		if call == "sync/maindata" {
			lists++
		}
	}
	if lists > 2 {
		t.Errorf("qBittorrent was asked for its changes %d times, want once for the preview and once for the start", lists)
	}
	if n := r.Count(fmt.Sprint(`SELECT count(*) FROM daemon_resources WHERE first_query > `, before)); n > 4 { // both jobs' own
		t.Errorf("the server has stored %d resources", n)
	}
}
