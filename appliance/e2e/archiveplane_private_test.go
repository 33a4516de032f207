package e2e

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// privateRig has a private torrent that seeds in one of two clients.
type privateRig struct {
	*clientRig
	from, to *holder
	had      map[string]string
}

func newPrivateRig(t *testing.T) *privateRig {
	t.Parallel()
	r := &privateRig{clientRig: newClientRig(t)}
	r.from, r.to = r.mocked("from", "qbittorrent 5.3.0"), r.mocked("to", "transmission 4.1.4")
	r.startAll()
	r.between(r.from, r.to)
	entries := []torrenttest.Entry{{Path: "a", Data: noise(1, 1000)}, {Path: "b", Data: noise(2, 1000)}}
	torrenttest.Lay(t, r.from.Path("content", "film"), entries)
	r.from.program.Seed(t, clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "film", Private: true}, entries), clienttest.Torrent{})
	r.had = listing(t, r.from.Path("content", ""))
	return r
}

func (r *privateRig) seedsOnlyAt(h *holder) {
	r.t.Helper()
	for _, each := range r.holders {
		if got, there := r.state(each, "film"); !there || (got.BackendState == "seeding") != (each == h) {
			r.t.Errorf("daemon %s has %+v, and only %s should seed", each.Name, got, h.Name)
		}
	}
}

func (r *privateRig) startMove() archiveJob {
	return r.run("film", fields{"evict_after": true, "destination": fields{"root": "to-content"}})
}

func TestUndoingTheMoveOfAPrivateTorrentLeavesOneSeeder(t *testing.T) {
	r := newPrivateRig(t)
	r.await(r.startMove().ID, "completed")
	evict := r.awaitEviction()
	r.restores(evict, r.had)
	r.rest()
	r.explained(evict, "is private and its copy seeds")
	r.seedsOnlyAt(r.to)
}

func TestCancellingTheMoveOfAPrivateTorrentLeavesOneSeeder(t *testing.T) {
	needs.WholeSuite(t)
	r := newPrivateRig(t)
	g := r.from.hold("release: before the record")
	r.startMove()
	g.await()
	var evictions struct{ Items []archiveJob }
	r.Do("GET", "/jobs?operation=evict", nil, 200, &evictions)
	r.askToCancel(evictions.Items[0].ID)
	g.release()
	r.await(evictions.Items[0].ID, "cancelled")
	r.rest()
	r.seedsOnlyAt(r.to)
}

func TestTheCopyOfAPrivateTorrentStaysStopped(t *testing.T) {
	needs.WholeSuite(t)
	r := newPrivateRig(t)
	copied := r.await(r.startJob(r.copying("film", nil)).ID, "completed")
	r.rest()
	r.seedsOnlyAt(r.from)

	evict := r.awaitWait(r.startJob(r.preview(r.evict(copied.ID, "film", nil))).ID, "retention")
	r.restores(evict.ID, r.had)
	r.seedsOnlyAt(r.from)
}

func TestAPolicyThatEvictsAtOnceHandsAPrivateTorrentOver(t *testing.T) {
	needs.WholeSuite(t)
	r := newPrivateRig(t)
	r.enablePolicy("keep", r.from.machine, r.to.machine, evictsAtOnce)
	r.restores(r.awaitEviction(), r.had)
	r.seedsOnlyAt(r.to)
}
