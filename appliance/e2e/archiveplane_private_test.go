package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// privateRig has a private torrent that seeds at the first of two daemons.
type privateRig struct {
	*clientRig
	from, to *holder
	hash     string
	had      map[string]string
}

// A pairing makes the two daemons.
type pairing func(*clientRig) (from, to *holder)

func mockedPair(r *clientRig) (from, to *holder) {
	return r.mocked("from", "qbittorrent 5.3.0"), r.mocked("to", "transmission 4.1.4")
}

func newPrivateRig(t *testing.T, pair pairing) *privateRig {
	t.Parallel()
	r := &privateRig{clientRig: newClientRig(t)}
	r.from, r.to = pair(r.clientRig)
	r.startAll()
	r.between(r.from, r.to)
	entries := []torrenttest.Entry{{Path: "a", Data: noise(1, 1000)}, {Path: "b", Data: noise(2, 1000)}}
	torrenttest.Lay(t, r.from.Path("content", "film"), entries)
	metainfo := clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "film", Private: true}, entries)
	r.hash = testkit.Must(torrent.Parse(metainfo)).V1Hex()
	if r.from.program != nil {
		r.from.program.Seed(t, metainfo, clienttest.Torrent{})
	} else {
		r.from.Put("library", "film.torrent", metainfo)
	}
	r.had = listing(t, r.from.Path("content", ""))
	return r
}

// watching makes a daemon whose client only watches a directory.
func (r *clientRig) watching(name string) *holder {
	h := r.holder(name, nil)
	h.Config.Backend.LibraryDir = h.Path("library", "")
	must(r.t, os.MkdirAll(h.Config.Backend.LibraryDir, 0o755))
	return h
}

// seeds asks the client itself, or looks into the directory that it watches.
func (r *privateRig) seeds(h *holder) bool {
	if h.program == nil {
		return len(testkit.Must(filepath.Glob(h.Path("library", "*.torrent")))) > 0
	}
	got, there := h.program.Torrent(r.t, r.hash)
	return there && got.Activity == torrents.Running
}

func (r *privateRig) seedsOnlyAt(h *holder) {
	r.t.Helper()
	r.Eventually("the torrent to seed at "+h.Name, func() bool { return r.seeds(h) })
	for _, each := range r.holders {
		if each != h && r.seeds(each) {
			r.t.Errorf("daemon %s seeds too", each.Name)
		}
	}
}

func (r *privateRig) startMove() archiveJob {
	return r.run("film", fields{"evict_after": true, "destination": fields{"root": "to-content"}})
}

func (r *privateRig) copy() archiveJob {
	copied := r.await(r.startJob(r.copying("film", nil)).ID, "completed")
	r.rest()
	return copied
}

func (r *privateRig) evicts(parent string, more fields) string {
	return r.awaitWait(r.startJob(r.preview(r.evict(parent, "film", more))).ID, "retention").ID
}

func (r *privateRig) movesAndComesBack() {
	g := r.from.hold("release: before the record")
	r.startMove()
	g.await()
	if r.seeds(r.to) {
		r.t.Error("the copy seeds before the source is gone")
	}
	g.release()
	evict := r.awaitEviction()
	r.seedsOnlyAt(r.to)
	r.restores(evict, r.had)
	r.rest()
	r.explained(evict, "is private and its copy seeds")
	r.seedsOnlyAt(r.to)
}

func (r *privateRig) isEvictedByAPolicyLater() {
	r.enablePolicy("keep", r.from.machine, r.to.machine, fields{"copies": 1, "give_up": fields{"ratio": 2}})
	r.Eventually("the copy", func() bool {
		r.hurryItems()
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE state = 90`) > 0
	})
	r.rest()
	r.seedsOnlyAt(r.from)
	r.changePolicy("keep", func(rule *shape.PolicyRule) { rule.GiveUp.Ratio = 0 }) // in place of an upload
	r.awaitEviction()
	r.seedsOnlyAt(r.to)
}

func (r *privateRig) isForcedToSeed() {
	r.from.program.Do(r.t, "torrents/setForceStart", fields{"hashes": r.hash, "value": "true"})
	r.from.program.Await(r.t, r.hash, func(t torrents.Torrent) bool { return t.Forced })
	r.movesAndComesBack()
}

func TestUndoingTheMoveOfAPrivateTorrentLeavesOneSeeder(t *testing.T) {
	newPrivateRig(t, mockedPair).movesAndComesBack()
}

func TestAPrivateTorrentThatIsMovedAfterItsCopyHasOneSeeder(t *testing.T) {
	r := newPrivateRig(t, mockedPair)
	r.copy()
	r.movesAndComesBack()
}

func TestAPolicyHandsAPrivateTorrentOverWhenItEvicts(t *testing.T) {
	needs.WholeSuite(t)
	newPrivateRig(t, mockedPair).isEvictedByAPolicyLater()
}

func TestAPrivateTorrentThatIsForcedHasOneSeeder(t *testing.T) {
	needs.WholeSuite(t)
	newPrivateRig(t, mockedPair).isForcedToSeed()
}

func TestAPrivateTorrentInWatchDirectoriesHasOneSeeder(t *testing.T) {
	needs.WholeSuite(t)
	newPrivateRig(t, func(r *clientRig) (from, to *holder) { return r.watching("from"), r.watching("to") }).movesAndComesBack()
}

func TestAPrivateTorrentSeedsAgainAfterItsMoveToADirectoryIsUndone(t *testing.T) {
	needs.WholeSuite(t)
	r := newPrivateRig(t, func(r *clientRig) (from, to *holder) {
		return r.mocked("from", "qbittorrent 5.3.0"), r.holder("to", nil)
	})
	r.startMove()
	r.restores(r.awaitEviction(), r.had)
	r.seedsOnlyAt(r.from)
}

func TestCancellingTheMoveOfAPrivateTorrentLeavesOneSeeder(t *testing.T) {
	needs.WholeSuite(t)
	r := newPrivateRig(t, mockedPair)
	g := r.from.hold("release: before the record")
	r.startMove()
	g.await()
	var evictions struct{ Items []archiveJob }
	r.Do("GET", "/jobs?operation=evict", nil, 200, &evictions)
	r.askToCancel(evictions.Items[0].ID)
	g.release()
	r.await(evictions.Items[0].ID, "cancelled")
	r.rest()
	r.seedsOnlyAt(r.from)
}

func TestTheCopyOfAPrivateTorrentStaysStoppedUntilTheEviction(t *testing.T) {
	needs.WholeSuite(t)
	r := newPrivateRig(t, mockedPair)
	copied := r.copy()
	r.seedsOnlyAt(r.from)

	adoption := r.preview(fields{"operation": "adopt", "source": fields{"daemon": r.to.ID, "resource": r.resource(r.to.machine, "film")},
		"target": fields{"daemon": r.to.ID}})
	r.warns(adoption, "is private and seeds at daemon from", true)
	r.await(r.startJob(adoption).ID, "completed")
	r.rest()
	r.seedsOnlyAt(r.from)

	r.restores(r.evicts(copied.ID, fields{"policies": fields{"activation": "leave_stopped"}}), r.had)
	r.rest()
	r.seedsOnlyAt(r.from)

	seeded, _ := r.from.program.Torrent(t, r.hash)
	must(t, r.from.program.Driver.Stop(t.Context(), seeded.Handle)) // as at its share limit
	r.await(r.startJob(r.preview(r.evict(copied.ID, "film", fields{"policies": retainedFor(0)}))).ID, "completed")
	r.seedsOnlyAt(r.to)
}

func TestAPrivateTorrentIsHandedOverToATargetThatWasAway(t *testing.T) {
	needs.WholeSuite(t)
	r := newPrivateRig(t, mockedPair)
	copied := r.copy()
	g := r.from.hold("release: after the record")
	evict := r.startJob(r.preview(r.evict(copied.ID, "film", nil)))
	g.await()
	r.to.Stop()
	g.release()
	r.Eventually("the release", func() bool { return r.Count(`SELECT count(retain_until) FROM archive_jobs`) == 1 })
	r.restartWith(func() {})
	r.to.Start()
	r.awaitWait(evict.ID, "retention")
	r.seedsOnlyAt(r.to)
}
