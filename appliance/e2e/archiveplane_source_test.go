package e2e

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

func writeDaemon(t *testing.T, m *machine, statement string, args ...any) {
	t.Helper()
	db, err := daemon.OpenDatabase(t.Context(), m.ID, store.Options{Path: m.Path("state", "daemon.db"), Clock: clock.System()})
	must(t, err)
	must(t, db.Update(t.Context(), "test", func(tx *store.Tx) error {
		_, err := tx.Exec(statement, args...)
		return err
	}))
	must(t, db.Close())
}

func (r *archiveRig) refreshing(name string) archivePreview {
	r.t.Helper()
	return r.preview(r.transfer(name, map[string]any{"refresh": true, "policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}))
}

// Real bit rot moves no ctime, so the hash cache goes on giving the old digest.
func TestRotBehindTheHashCacheIsNotSent(t *testing.T) {
	// A copy reads the file. A link does not, so the target finds the rot.
	for method, words := range map[string]string{"copy": "films/a is corrupt at the source", "hardlink": "films/a does not have the SHA-256"} {
		t.Run(method, func(t *testing.T) { rotBehindTheHashCache(t, method, words) })
	}
}

func rotBehindTheHashCache(t *testing.T, method, words string) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	key := r.settles("films single", r.nas).Items[0].Key
	r.nas.Stop()
	r.rot(r.nas, "films/a")
	now, err := beneathtest.Open(t, r.nas.Path("content", "")).Lstat("films/a")
	must(t, err)
	writeDaemon(t, r.nas, `UPDATE hash_cache SET ctime_ns = ?`, now.CtimeNS)
	r.nas.Start()
	r.connectedAgain()

	staged := map[string]any{"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{method}}}
	r.fails(r.await(r.run("films", staged).ID, "failed"), "integrity_failure", words)
	r.rest()
	sameListing(t, listing(t, r.vault.Path("content", "")), map[string]string{})
	r.nas.clock.By(2 * time.Minute) // scrubs wait a minute after a step
	r.content("films", "corrupt", func(c shape.Content) bool { return c.Reason == "films/a is corrupt at nas" })
	if method == "copy" { // a link moves the ctime, as an edit does
		r.Do("POST", "/copies/"+key+"/accept", map[string]any{}, 409, nil)
	}
}

func TestRefreshStillReplacesRotInTheCopy(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.copied("films")
	r.content("films", "recorded", func(c shape.Content) bool { return c.Copies[1].Scrub != nil })
	r.rot(r.vault, "films/a")
	r.await(r.startJob(r.refreshing("films")).ID, "completed")
	sameListing(t, listing(t, r.vault.Path("content", "films")), listing(t, r.nas.Path("content", "films")))
	r.settles("films shared", r.nas, r.vault)
}
