package e2e

import (
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/backend"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// clientStarter starts the target's client: a mock, or with the tag interop a real program.
type clientStarter func(t *testing.T, o clienttest.Options) *clienttest.Program

func eachMockOf(t *testing.T, test func(*testing.T, clientStarter), versions ...string) {
	needs.Time(t)
	t.Parallel()
	for _, version := range versions {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			test(t, func(t *testing.T, o clienttest.Options) *clienttest.Program { return clienttest.Mock(t, version, o) })
		})
	}
}

// towards starts a source and a target whose client has a second content root, "pool".
func towards(t *testing.T, start clientStarter) (r *clientRig, from, to *holder, away *atomic.Bool) {
	r = newClientRig(t)
	from = r.mocked("from", "qbittorrent 5.1.0")
	to = r.holder("to", func(m *machine) *clienttest.Program {
		m.Config.Roots = append(m.Config.Roots, daemonconfig.Root{ID: "pool", Kind: daemonconfig.Content, Path: m.Path("pool", "")})
		if err := os.Mkdir(m.Path("pool", ""), 0o755); err != nil {
			t.Fatal(err)
		}
		return start(t, clienttest.Options{Downloads: m.Path("content", "")})
	})
	away = r.switched(to)
	r.startAll()
	r.between(from, to)
	return r, from, to, away
}

func TestJobOutlivesAKilledClient(t *testing.T) {
	needs.WholeSuite(t)
	eachMockOf(t, jobOutlivesAKilledClient, "transmission 3.00", "transmission 4.1.4")
}

func jobOutlivesAKilledClient(t *testing.T, start clientStarter) {
	r, from, to, away := towards(t, start)
	settings := torrents.Settings{Category: "films", Labels: []string{"keep"}, Limits: &backend.Limits{Ratio: new(2.5)}}
	for _, c := range []struct {
		name, point, dir string
		as               clienttest.Torrent
		// rewritten stands for peers that have delivered a file's own bytes again.
		rewritten, staysDown, cancel, stopped bool
	}{
		{name: "verifying", point: "register: effect", dir: "tv", as: clienttest.Torrent{Settings: settings}},
		{name: "bare", point: "commit: before the record", dir: "tv", staysDown: true},
		{name: "selection", point: "commit: after the record", dir: "tv", as: clienttest.Torrent{Settings: settings, Unwanted: []int{1}}},
		{name: "rewritten", point: "commit: after the record", as: clienttest.Torrent{Settings: settings}, rewritten: true},
		{name: "saved", point: "commit: active", dir: "tv", as: clienttest.Torrent{Settings: settings}, stopped: true},
		{name: "cancelled", point: "register: effect", dir: "tv", as: clienttest.Torrent{Settings: settings}, cancel: true},
		{name: "cancelled late", point: "commit: before the record", cancel: true},
	} {
		t.Log(c.name)
		p := r.seed(from, c.name, torrenttest.V1, c.as)
		g := to.hold(c.point)
		j := r.startJob(r.preview(r.transfer(c.name, map[string]any{"destination": map[string]any{"root": "to-content", "dir": c.dir},
			"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy_sparse"}}})))
		g.await()
		p.name = c.dir + "/" + c.name
		to.program.Kill(t, func() {
			if c.rewritten {
				to.Put("content", p.name+"/c", p.entries[2].Data)
			}
		})
		to.program.Await(t, p.hash, func(torrents.Torrent) bool { return true })
		if c.cancel {
			r.cancel(j.ID, g)
			if got, there := to.program.Torrent(t, p.hash); there {
				t.Errorf("the cancelled job has left %+v", got)
			}
			if _, err := os.Stat(to.Path("content", p.name)); !os.IsNotExist(err) {
				t.Errorf("the cancelled job has left its files: %v", err)
			}
			continue
		}
		away.Store(c.staysDown)
		if g.release(); c.staysDown {
			r.awaitWait(j.ID, "backend_unavailable")
			away.Store(false)
			r.Admin("POST", "/jobs/"+j.ID+"/retry", map[string]any{})
		}
		r.hurry(j.ID, "completed")
		r.rest()
		to.reset()
		r.intact(to, p)
		r.holds(to, torrentState{Name: c.name, Category: c.as.Settings.Category, Labels: append([]string{}, c.as.Settings.Labels...),
			ShareLimits: c.as.Settings.Limits, PartialSelection: c.as.Unwanted != nil, Stopped: c.stopped})
		if got, _ := to.program.Torrent(t, p.hash); got.Dir != to.Path("content", c.dir) || !got.Complete || (got.Activity == torrents.Running) == c.stopped {
			t.Errorf("%s: the client says %+v", c.name, got)
		}
	}
}

// towardsForgetful needs Transmission 3.00, which Debian 12 installs.
func towardsForgetful(t *testing.T, start clientStarter) (r *clientRig, from, to *holder) {
	r, from, to, _ = towards(t, start)
	if to.program.Version >= "4" {
		t.Skip("Transmission 4 saves the location when a torrent is added")
	}
	return r, from, to
}

func TestClientThatLooksInAnotherFolder(t *testing.T) {
	eachMockOf(t, clientThatLooksInAnotherFolder, "transmission 3.00")
}

// A copy that was left stopped is not saved, so a killed Transmission 3.00 looks for it in its default folder.
func clientThatLooksInAnotherFolder(t *testing.T, start clientStarter) {
	r, from, to := towardsForgetful(t, start)
	p := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.await(r.startJob(r.preview(r.transfer("pack", map[string]any{"destination": map[string]any{"root": "to-content", "dir": "tv"},
		"policies": map[string]any{"keep_free_bytes": 1, "activation": "leave_stopped"}}))).ID, "completed")
	r.rest()
	before := verdicts(r.copiesNow(from.machine, to.machine))
	says := func(reason, remedy string) {
		t.Helper()
		var c shape.Content
		r.Eventually(reason, func() bool {
			c = r.settles("pack single to:lacking!", from.machine, to.machine).Items[0]
			return strings.Contains(c.Reason, reason)
		})
		if strings.Contains(c.Reason, "missing") || !strings.Contains(c.Remedy(), remedy) {
			t.Errorf("reason %q, remedy %q", c.Reason, c.Remedy())
		}
	}
	to.program.Kill(t, func() {})
	says("the torrent client at to now looks for it in another folder", `"tv" in the content root to-content, set its location`)

	must(t, to.program.Driver.Stop(t.Context(), p.hash))
	to.program.Await(t, p.hash, func(t torrents.Torrent) bool { return t.Activity == torrents.Stopped })
	to.program.Do(t, "torrent-set-location", map[string]any{"ids": []string{p.hash}, "location": to.Path("content", "tv"), "move": false})
	says("now reports it as incomplete", "verify it")
	must(t, to.program.Driver.Recheck(t.Context(), p.hash))
	r.settles(before, from.machine, to.machine)
}

func TestClientThatForgetsACopyBeforeItIsListed(t *testing.T) {
	eachMockOf(t, clientThatForgetsACopyBeforeItIsListed, "transmission 3.00")
}

func clientThatForgetsACopyBeforeItIsListed(t *testing.T, start clientStarter) {
	r, from, to := towardsForgetful(t, start)
	p := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	preview := r.preview(r.transfer("pack", map[string]any{"destination": map[string]any{"root": "to-content", "dir": "tv"},
		"policies": map[string]any{"keep_free_bytes": 1, "activation": "leave_stopped"}}))
	if warnings := strings.Join(preview.Warnings, "\n"); !strings.Contains(warnings, "saves a stopped torrent only after some minutes") {
		t.Errorf("warnings: %s", warnings)
	}
	g := to.hold("commit: checked")
	j := r.startJob(preview)
	g.await()
	to.program.Kill(t, func() {})
	to.program.Await(t, p.hash, func(torrents.Torrent) bool { return true })
	g.release()
	r.await(j.ID, "completed")
	c := r.settles("pack single to:lacking!", from.machine, to.machine).Items[0]
	if !strings.Contains(c.Remedy(), `"tv" in the content root to-content, set its location`) {
		t.Errorf("reason %q, remedy %q", c.Reason, c.Remedy())
	}
}

func TestSetLocationDuringTheRetention(t *testing.T) {
	needs.WholeSuite(t)
	eachMockOf(t, setLocationDuringTheRetention, "qbittorrent 5.3.0")
}

func setLocationDuringTheRetention(t *testing.T, start clientStarter) {
	r, from, to, _ := towards(t, start)
	for _, c := range []struct {
		name, root                  string
		verifyAge                   int
		whileReading, slow, corrupt bool
	}{
		{name: "read lately", root: "content", verifyAge: 86400},
		{name: "other root", root: "pool", verifyAge: 1800},
		{name: "while it is read", root: "content", verifyAge: 1800, whileReading: true},
		{name: "half moved", root: "content", verifyAge: 86400, slow: true},
		{name: "half moved and read", root: "content", verifyAge: 1800, slow: true},
		{name: "corrupt", root: "pool", verifyAge: 86400, corrupt: true},
	} {
		if c.slow && to.program.Mock == nil { // a real client cannot be held in a move
			continue
		}
		t.Log(c.name)
		p := r.seed(from, c.name, torrenttest.V1, clienttest.Torrent{})
		had := listing(t, from.Path("content", ""))
		copied := r.await(r.startJob(r.copying(c.name, nil)).ID, "completed")
		r.rest()
		id := r.awaitWait(r.startJob(r.preview(r.evict(copied.ID, c.name, map[string]any{"max_verify_age_seconds": c.verifyAge}))).ID, "retention").ID
		move := func() { to.program.SetLocation(t, p.hash, to.Path(c.root, "moved")) }
		switch {
		case c.slow:
			finish := to.program.Mock.BeginMove(p.hash, to.Path(c.root, "moved"))
			r.endRetention()
			r.awaitWait(id, "retry_backoff")
			finish()
		case c.whileReading:
			g := to.hold("verify: read")
			r.endRetention()
			g.await()
			move()
			g.release()
		default:
			if move(); c.corrupt {
				file := to.Path(c.root, "moved/"+c.name+"/c")
				was, err := os.Stat(file)
				if err != nil {
					t.Fatal(err)
				}
				to.Put(c.root, "moved/"+c.name+"/c", noise(9, int(was.Size())))
				if err := os.Chtimes(file, time.Time{}, was.ModTime()); err != nil {
					t.Fatal(err)
				}
			}
			r.endRetention()
		}
		if c.corrupt {
			r.hurry(id, "manual")
			r.alerted("last_copy")
			r.restores(id, had)
			continue
		}
		r.hurry(id, "completed")
		r.rest()
		r.clean()
		if left := trash(t, from.machine); len(left) > 0 {
			t.Errorf("%s: left in the trash: %v", c.name, left)
		}
		if got := listing(t, to.Path(c.root, "moved/"+c.name)); got["c"] != string(p.entries[2].Data) {
			t.Errorf("%s: the moved copy has other bytes", c.name)
		}
	}
}
