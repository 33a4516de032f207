package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/archive/backend"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestCancelLeavesFilesThatAnotherTorrentSeeds(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	from, to := r.mocked("from", "transmission 4.1.4"), r.mocked("to", "qbittorrent 5.3.0")
	r.startAll()
	p := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.between(from, to)
	g := to.hold("register: effect")
	j := r.startJob(r.copying("pack", nil))
	g.await()
	must(t, os.Symlink("pack", to.Path("content", "for another tracker")))
	to.program.Mock.Fill(clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "for another tracker"}, p.entries))
	r.askToCancel(j.ID)
	g.release()
	r.await(j.ID, "manual")
	r.explained(j.ID, "for another tracker seeds files that this job has brought")
	r.Do("POST", "/jobs/"+j.ID+"/resolve", map[string]any{"decision": "abandon", "reason": "they are in use"}, 200, nil)
	r.Eventually("the end of the job", func() bool { return r.job(j.ID).State != "manual" })
	r.rest()
	r.intact(to, p)
}

// TestLimitActionTravelsAndARestoreWarns takes action and mode through a directory, and undoes the eviction at a client that
// refuses a setting.
func TestLimitActionTravelsAndARestoreWarns(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	from, dir, to := r.mocked("from", "qbittorrent 5.3.0"), r.holder("dir", nil), r.mocked("to", "qbittorrent 5.2.3")
	r.startAll()
	state := torrentState{Name: "pack", ShareLimits: &backend.Limits{Ratio: new(2.5), Action: backend.ActionSuperSeed, Mode: backend.ModeAll}}
	p := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{Settings: torrents.Settings{Limits: state.ShareLimits}})
	had := listing(t, from.Path("content", ""))
	r.between(from, dir)
	copied := r.await(r.startJob(r.copying("pack", nil)).ID, "completed")
	r.rest()

	evicted := r.awaitWait(r.startJob(r.preview(r.evict(copied.ID, "pack", nil))).ID, "retention")
	from.program.Mock.Fail(func(call string) bool { return strings.HasSuffix(call, "setShareLimits") })
	r.restores(evicted.ID, had)
	r.explained(evicted.ID, "not restored: action and mode at the share limit")
	if got, _ := from.program.Torrent(t, p.hash); got.Activity != torrents.Running {
		t.Errorf("restored as %+v", got)
	}
	r.rest()

	r.between(dir, to)
	preview := r.copying("pack", nil)
	r.warns(preview, "cannot wait until all share limits are reached", true)
	r.await(r.startJob(preview).ID, "completed")
	if got, _ := to.program.Torrent(t, p.hash); got.Limits.Action != backend.ActionSuperSeed || *got.Limits.Ratio != 2.5 {
		t.Errorf("arrived with %+v", got.Limits)
	}
}
