package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// newPolicyClients has a torrent at the first of two clients.
func newPolicyClients(t *testing.T) (r *clientRig, from, to *holder) {
	t.Parallel()
	r = newClientRig(t)
	from, to = r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", "qbittorrent 5.0.4")
	r.startAll()
	r.between(from, to)
	r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	return r, from, to
}

const (
	staysRestored   = "pack waiting: a user has restored it, so the source stays"
	staysAddedAgain = "pack waiting: it was added again after its eviction, so the source stays"
)

func TestRetryLeavesWhatAUserHasRestored(t *testing.T) {
	needs.WholeSuite(t)
	r, from, to := newPolicyClients(t)
	had := listing(t, from.Path("content", ""))
	r.enablePolicy("keep", from.machine, to.machine, evictsAtOnce)
	r.restores(r.awaitEviction(), had)
	r.awaitVerdict(staysRestored)
	r.Do("POST", keepPolicy+"/retry", fields{}, 200, nil)
	r.awaitVerdict(staysRestored)

	var jobs struct{ Items []archiveJob }
	r.Do("GET", "/jobs?state=completed", nil, 200, &jobs)
	r.rest()
	r.awaitWait(r.startJob(r.preview(r.evict(jobs.Items[0].ID, "pack", nil))).ID, "retention")
	r.awaitVerdict("pack met")
}

func TestPolicyLeavesATorrentThatAUserHasTransferredBack(t *testing.T) {
	needs.WholeSuite(t)
	r, from, to := newPolicyClients(t)
	r.enablePolicy("keep", from.machine, to.machine, fields{"copies": 1, "give_up": fields{"retention_seconds": 3600}})
	id := r.awaitEviction()
	r.allClocksBy(61 * time.Minute)
	r.hurry(id, "completed")

	r.between(to, from)
	r.await(r.startJob(r.copying("pack", nil)).ID, "completed")
	r.awaitVerdict(staysAddedAgain)
	r.Do("POST", keepPolicy+"/retry", fields{}, 200, nil)
	r.awaitVerdict(staysAddedAgain)
	if n := r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`); n != 1 {
		t.Errorf("%d evictions", n)
	}
}

func TestPolicyLeavesAFolderThatAUserHasTransferredBack(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 2)
	r.enablePolicy("keep", r.nas, r.vault, fields{"copies": 1, "give_up": fields{"retention_seconds": 3600}})
	id := r.archiveRig.awaitEviction()
	r.allClocksBy(61 * time.Minute)
	r.hurry(id, "completed")

	r.between(r.to, r.from)
	r.await(r.startJob(r.copying("photos", nil)).ID, "completed")
	r.between(r.from, r.to)
	r.plans("photos waiting: a user has restored it")
	r.Do("POST", keepPolicy+"/retry", fields{}, 200, nil)
	r.plans("photos waiting: a user has restored it")
	if n := r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`); n != 1 {
		t.Errorf("%d evictions", n)
	}
}

func TestPolicyMissesALostCopyAfterARestore(t *testing.T) {
	needs.WholeSuite(t)
	r, from, to := newPolicyClients(t)
	had := listing(t, from.Path("content", ""))
	r.enablePolicy("keep", from.machine, to.machine, evictsAtOnce)
	id := r.awaitEviction()
	copied, _ := to.program.Torrent(t, strings.TrimPrefix(r.resource(to.machine, "pack"), "torrent:"))
	must(t, to.program.Driver.Remove(t.Context(), copied.Handle))
	must(t, os.RemoveAll(to.Path("content", "pack")))
	const losses = `SELECT count(*) FROM archive_absences WHERE alert = 'lost'`
	r.Eventually("the loss", func() bool {
		r.state(to, "pack")
		return r.Count(losses) > 0
	})
	r.restores(id, had)
	r.Eventually("the loss to be over", func() bool {
		r.state(from, "pack")
		return r.Count(losses) == 0
	})
	r.awaitVerdict("the copy at to is made again after a pause, or at once with")
	r.Do("POST", keepPolicy+"/retry", fields{}, 200, nil)
	r.awaitVerdict(staysRestored)
	sameListing(t, listing(t, to.Path("content", "")), had)
}

func TestPolicyLeavesARestoredFolderThatChanges(t *testing.T) {
	for name, change := range map[string]func(r folderRig) (folder string){
		"edited": func(r folderRig) string {
			r.from.put("photos/00.jpg", "the picture, retouched")
			return "photos"
		},
		"added to": func(r folderRig) string {
			r.from.put("photos/new.jpg", "another picture")
			return "photos"
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSharedFolderRig(t)
			r.from.fill("photos", 2)
			had := listing(t, r.from.at(""))
			r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.Refresh, rule.GiveUp = 1, true, &shape.PolicyGiveUp{} })
			r.restores(r.archiveRig.awaitEviction(), had)
			r.plans("photos waiting: a user has restored it", "met")
			r.plans(change(r)+" waiting: a user has restored it", "met")
			if n := r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`); n != 1 {
				t.Errorf("%d evictions", n)
			}
		})
	}
}

// A user's eviction ends the protection, so the policy evicts what arrives under that name later.
func TestPolicyLeavesTheRestoreOfAnEvictionByHand(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 2)
	had := listing(t, r.from.at(""))
	copied := r.await(r.startJob(r.copying("photos", nil)).ID, "completed").ID
	evict := func() string {
		r.rest()
		return r.startJob(r.preview(r.evict(copied, "photos", nil))).ID
	}
	r.restores(r.awaitWait(evict(), "retention").ID, had)
	r.enablePolicy("keep", r.nas, r.vault, evictsAtOnce)
	r.plans("photos waiting: a user has restored it")

	second := r.awaitWait(evict(), "retention").ID
	r.allClocksBy(61 * time.Minute)
	r.hurry(second, "completed")
	r.from.put("photos/new.jpg", "another picture")
	r.Eventually("the policy's eviction", func() bool {
		r.hurryItems()
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`) == 3
	})
}

func TestPolicyLeavesATorrentThatAUserHasAddedAgain(t *testing.T) {
	needs.WholeSuite(t)
	r, from, to := newPolicyClients(t)
	r.enablePolicy("keep", from.machine, to.machine, fields{"copies": 1, "give_up": fields{"retention_seconds": 3600}})
	id := r.awaitEviction()
	r.allClocksBy(61 * time.Minute)
	r.hurry(id, "completed")

	r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.awaitVerdict(staysAddedAgain)
	if n := r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`); n != 1 {
		t.Errorf("%d evictions", n)
	}
}
