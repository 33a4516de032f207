package e2e

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestMovedContentIsCopiedOnward moves a torrent from a to b, and copies it on while a has it in the trash. The copy at b, which
// the purge rests on, can be neither evicted nor taken for proven meanwhile.
func TestMovedContentIsCopiedOnward(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := newClientRig(t)
	a, b, c := r.mocked("a", "qbittorrent 5.3.0"), r.mocked("b", "qbittorrent 5.3.0"), r.mocked("c", "transmission 4.1.4")
	r.startAll()
	r.between(a, b)
	pack := r.seed(a, "pack", torrenttest.V1, clienttest.Torrent{})
	copied := r.await(r.startJob(r.copying("pack", nil)).ID, "completed")
	r.rest()
	evict := r.awaitWait(r.startJob(r.preview(r.evict(copied.ID, "pack", map[string]any{"max_verify_age_seconds": 30,
		"policies": map[string]any{"trash_retention_seconds": 60}}))).ID, "retention").ID

	r.between(b, a)
	r.refused(r.copying("pack", nil), "busy", evict)

	// One transfer at a time has the copy, and gives it back to the eviction.
	r.between(b, c)
	stuck := func() (id string) {
		p := r.copying("pack", nil)
		c.program.Mock.Fail(func(call string) bool { return call == "torrent-add" })
		return r.awaitWait(r.startJob(p).ID, "backend_unavailable").ID
	}
	onward := stuck()
	r.refused(r.copying("pack", nil), "busy", onward)
	c.program.Mock.Fail(nil)
	r.Do("POST", "/jobs/"+onward+"/retry", map[string]any{}, 200, nil)
	r.await(onward, "completed")
	r.intact(c, pack)
	r.Eventually("the transfer to be closed", func() bool { return len(b.status().Closing)+len(c.status().Closing) == 0 })
	r.refused(r.preview(r.evict(onward, "pack", nil)), "busy", evict)

	// The retention ends while a transfer reads the copy.
	c.program.Do(t, "torrent-remove", map[string]any{"ids": []string{pack.hash}, "delete-local-data": true})
	onward = stuck()
	a.clock.By(2 * time.Minute)
	r.clock.By(2 * time.Minute)
	r.awaitJob(evict, "waiting for the transfer", func(j archiveJob) bool { return j.Waiting != nil && strings.Contains(j.Waiting.Detail, onward) })
	if len(trash(t, a.machine)) == 0 {
		t.Fatal("the trash is empty")
	}
	c.program.Mock.Fail(nil)
	r.Admin("POST", "/jobs/"+onward+"/retry", map[string]any{})
	r.await(onward, "completed")
	r.hurry(evict, "completed")
	if left := trash(t, a.machine); len(left) > 0 {
		t.Errorf("left in the trash: %v", left)
	}
	r.intact(b, pack)
}
