package e2e

import (
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/backend"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestTorrentGoesThroughEveryPairOfBackends moves one torrent with a selection on a way that has each of the nine pairs once.
func TestTorrentGoesThroughEveryPairOfBackends(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newClientRig(t)
	q1, q2 := r.mocked("q1", "qbittorrent 5.3.0"), r.mocked("q2", "qbittorrent 4.5.2")
	t1, t2 := r.mocked("t1", "transmission 4.1.4"), r.mocked("t2", "transmission 3.00")
	d1, d2 := r.holder("d1", nil), r.holder("d2", nil)
	r.startAll()
	state := torrentState{Name: "pack", Category: "films/old", Labels: []string{"keep", "private"}, PartialSelection: true,
		ShareLimits: &backend.Limits{Ratio: new(2.5), SeedingMinutes: new(600.0)}}
	p := r.seed(q1, "pack", torrenttest.V1, clienttest.Torrent{Unwanted: []int{1},
		Settings: torrents.Settings{Category: state.Category, Labels: state.Labels, Limits: state.ShareLimits}})
	way := []*holder{q1, q2, d1, d2, q1, t1, t2, d1, t1, q1}
	for i, to := range way[1:] {
		r.between(way[i], to)
		preview, after := r.copying("pack", nil), state
		transmission := to == t1 || to == t2
		loses := transmission && state.ShareLimits.SeedingMinutes != nil
		if loses {
			after.ShareLimits = &backend.Limits{Ratio: state.ShareLimits.Ratio}
		}
		r.warns(preview, "cannot hold a limit of the seeding time (600 minutes)", loses)
		r.warns(preview, `the label "category:films/old"`, transmission)
		r.warns(preview, "once more before it seeds: less than a minute", to.program != nil)
		r.warns(preview, "2 pieces also hold bytes of files that are not requested", true)
		r.move(way[i], to, preview, state, after, to == q2 || to == d2 || to == t2)
		r.intact(to, p)
		state = after
	}
}

// TestTorrentsOfEveryVersionTowardsClients has whole torrents, which a client need not read again, and one that is stopped.
func TestTorrentsOfEveryVersionTowardsClients(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newClientRig(t)
	q, t3, t4 := r.mocked("q", "qbittorrent 5.1.0"), r.mocked("t3", "transmission 3.00"), r.mocked("t4", "transmission 4.0.6")
	d := r.holder("d", nil)
	r.startAll()
	r.seed(q, "two", torrenttest.V2, clienttest.Torrent{})
	hybrid := r.seed(q, "hybrid", torrenttest.Hybrid, clienttest.Torrent{})
	r.seed(q, "resting", torrenttest.V1, clienttest.Torrent{Stopped: true})
	d.Put("content", "photos/a", noise(1, 100))

	r.between(q, t3)
	r.refused(r.copying("hybrid", nil), "unsupported_format", "Transmission 3.00", "not support hybrid torrents")
	r.warns(r.copying("resting", nil), "reads all 136.7 KiB once more", true)
	r.between(d, t4)
	r.refused(r.copying("photos", nil), "unsupported_format", "belongs to no torrent")
	r.between(q, t4)
	r.refused(r.copying("two", nil), "unsupported_format", "v2-only")
	r.refused(r.preview(r.transfer("hybrid", map[string]any{"destination": map[string]any{"root": "t4-content", "labels": []string{"a,b"}}})),
		"invalid_argument", "destination.labels", "commas")

	// Padding is made for Transmission, goes with a job that is cancelled, and with the torrent.
	g := t4.hold("verify: read")
	j := r.startJob(r.copying("hybrid", nil))
	g.await()
	if there := listing(t, t4.Path("content", "hybrid")); len(there) <= len(hybrid.entries) {
		t.Errorf("no padding among %d files", len(there))
	}
	r.cancel(j.ID, g)
	sameListing(t, listing(t, t4.Path("content", "")), map[string]string{})
	state := torrentState{Name: "hybrid", Labels: []string{}}
	preview := r.copying("hybrid", nil)
	r.warns(preview, "takes padding for files", true)
	r.move(q, t4, preview, state, state, false)
	r.between(t4, q)
	preview = r.copying("hybrid", nil)
	r.warns(preview, "once more", false)
	r.move(t4, q, preview, state, state, true)
	if there := listing(t, q.Path("content", "hybrid")); len(there) != len(hybrid.entries) {
		t.Errorf("qBittorrent has %d files", len(there))
	}

	// What is stopped stays so, also after a stay in a directory, until somebody asks.
	state = torrentState{Name: "resting", Labels: []string{}, Stopped: true}
	for _, hop := range [][2]*holder{{q, d}, {d, t4}} {
		r.between(hop[0], hop[1])
		preview = r.copying("resting", nil)
		r.warns(preview, "stays stopped", true)
		r.warns(preview, "once more", false)
		r.await(r.startJob(preview).ID, "completed")
		r.holds(hop[0], state)
		r.holds(hop[1], state)
	}
	r.between(q, t3)
	r.await(r.startJob(r.copying("resting", map[string]any{"activation": "start"})).ID, "completed")
	r.holds(t3, torrentState{Name: "resting", Labels: []string{}})
}

// TestEmptyFileThatAClientNeverMade moves a torrent from Transmission 3.00, which has it complete without that file.
func TestEmptyFileThatAClientNeverMade(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newClientRig(t)
	from, to := r.mocked("from", "transmission 3.00"), r.mocked("to", "qbittorrent 4.4.5")
	r.startAll()
	r.between(from, to)
	entries := []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 20_000)}, {Path: "b/empty"}}
	torrenttest.Lay(t, from.Path("content", "pack"), entries[:1])
	from.program.Seed(t, clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "pack"}, entries), clienttest.Torrent{})

	// First a cancel that comes when the target's client has the torrent and the journal does not say so yet.
	var added atomic.Bool
	to.on("register: effect", func() { added.Store(true) })
	to.crashAt(daemon.EffectDone, added.Load)
	j := r.startJob(r.copying("pack", nil))
	if err := to.Ended(); !errors.Is(err, errCrash) {
		t.Fatal(err)
	}
	to.reset()
	g := to.hold("verify: read")
	to.Start()
	g.await()
	r.cancel(j.ID, g)
	if s, there := r.state(to, "pack"); there {
		t.Errorf("the cancelled job has left %+v", s)
	}

	state := torrentState{Name: "pack", Labels: []string{}}
	r.move(from, to, r.copying("pack", nil), state, state, false)
	sameListing(t, listing(t, to.Path("content", "pack")), map[string]string{"a": string(entries[0].Data), "b/empty": ""})
}

// cancel cancels a job whose work is at the gate.
func (r *clientRig) cancel(id string, g *gate) {
	r.t.Helper()
	r.askToCancel(id)
	g.release()
	r.await(id, "cancelled")
	r.rest()
}

// askToCancel returns when a daemon has accepted the cancel.
func (r *clientRig) askToCancel(id string) {
	r.t.Helper()
	r.Do("POST", "/jobs/"+id+"/cancel", map[string]any{"reason": "changed my mind"}, 200, nil)
	r.Eventually("the daemon's answer to the cancel", func() bool {
		now := r.job(id)
		if now.Waiting != nil { // its cursor has moved meanwhile: it is sent another one
			r.clock.By(time.Second)
		}
		return slices.ContainsFunc(now.Commands, func(c archiveCommand) bool { return c.Kind == "cancel_job" && c.State == "accepted" })
	})
}

// TestRunningSourceRunsAgain stops a seeding torrent for STAGE and RELEASE, and lets each of them end badly.
func TestRunningSourceRunsAgain(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newClientRig(t)
	from, to := r.mocked("from", "qbittorrent 5.2.3"), r.mocked("to", "transmission 4.1.4")
	r.startAll()
	r.between(from, to)
	r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	running, still := torrentState{Name: "pack", Labels: []string{}}, torrentState{Name: "pack", Labels: []string{}, Stopped: true}

	g := from.hold("stage: intent")
	j := r.startJob(r.copying("pack", nil))
	g.await()
	r.holds(from, still)
	r.cancel(j.ID, g)
	r.holds(from, running)

	from.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpOpen && name == "pack/c" && from.times("quiesce: effect") > 1 {
			return syscall.EACCES
		}
		return nil
	})
	r.await(r.startJob(r.copying("pack", nil)).ID, "failed")
	from.reset()
	r.rest()
	r.holds(from, running)

	crash := func(point string) {
		var stopped atomic.Bool
		from.on(point, func() { stopped.Store(true) })
		from.crashAt(daemon.IntentStored, stopped.Load)
	}
	crash("quiesce: effect")
	j = r.startJob(r.copying("pack", nil))
	r.crashed(from.machine)
	r.await(j.ID, "completed")
	r.holds(from, running)
	r.holds(to, running)
	from.reset()
	r.rest()

	// A RELEASE that refuses, because a file has got another name.
	link := from.Path("content", "library-link")
	from.once("release: listed", func() {
		if err := os.Link(from.Path("content", "pack/c"), link); err != nil {
			t.Error(err)
		}
	})
	r.await(r.startJob(r.preview(r.evict(j.ID, "pack", nil))).ID, "failed")
	r.holds(from, running)
	if err := os.Remove(link); err != nil {
		t.Fatal(err)
	}
	r.rest()

	// One that is killed before its record finds the torrent stopped, and still knows that it ran.
	had := listing(t, from.Path("content", ""))
	var stopped atomic.Bool
	from.on("release: listed", func() { stopped.Store(true) })
	from.crashAt(daemon.EffectDone, stopped.Load)
	evicted := r.startJob(r.preview(r.evict(j.ID, "pack", nil)))
	r.crashed(from.machine)
	r.awaitWait(evicted.ID, "retention")
	r.restores(evicted.ID, had)
	r.holds(from, running)
}
