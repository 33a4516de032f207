package e2e

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonhost"
)

func TestRouteFindsItsWay(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	for name, c := range map[string]struct {
		nas, vault, share bool // who listens, and whether vault sees the outbox
		kind, way, detail string
		not               []string
	}{
		"a share":           {share: true, way: "shared_directory", detail: "shared directory", not: []string{"target_dials", "source_dials"}},
		"both listen":       {nas: true, vault: true, way: "target_dials", detail: "direct", not: []string{"shared_directory"}},
		"only the target":   {vault: true, way: "source_dials", detail: "direct", not: []string{"shared_directory", "target_dials"}},
		"neither":           {way: "relayed", detail: "relay", not: []string{"shared_directory", "target_dials", "source_dials"}},
		"pinned to direct":  {nas: true, share: true, kind: "direct", way: "target_dials", detail: "direct", not: []string{"source_dials"}},
		"pinned to relayed": {nas: true, vault: true, share: true, kind: "relayed", way: "relayed", detail: "relay"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newApartRig(t, c.nas, c.vault, func(r *archiveRig) {
				if c.share {
					appliancetest.SeesOutboxOf(r.nas.Machine)(r.vault.Machine)
				}
			})
			more := map[string]any{}
			if c.kind != "" {
				more["kind"] = c.kind
			}
			r.makeRoute(more)
			v := r.awaitWay(c.way)
			for _, way := range c.not {
				if v.whyNot(way) == "" || strings.Contains(v.whyNot(way), "unexpected") {
					t.Errorf("%s: the reason is %q", way, v.whyNot(way))
				}
			}
			if c.kind == "relayed" && len(v.Source.Addresses)+len(v.Target.Addresses) > 0 {
				t.Errorf("a daemon listens for a relayed route: %+v", v)
			}
			film := r.putFilm("films", 100_000)
			p := r.preview(r.transfer("films", nil))
			if p.Summary["shares_bytes"] == true && c.way != "shared_directory" {
				t.Errorf("the preview takes a copy over %s for a link", c.way)
			}
			if detail := r.arrives(r.startJob(p).ID, "films", film); !strings.Contains(detail, c.detail) {
				t.Errorf("carried by %q, want %s", detail, c.detail)
			}
		})
	}
}

func TestDirectRouteSaysWhyNoWayWorks(t *testing.T) {
	t.Parallel()
	r := newApartRig(t, false, false)
	r.makeRoute(map[string]any{"kind": "direct", "source_root": nil, "target_root": nil}) // of daemons that were never asked for their roots
	v := r.awaitRoute("to be degraded", func(v archiveRoute) bool { return v.State == "degraded" })
	if why := strings.Join(v.NotReadyBecause, "\n"); !strings.Contains(why, "no transport works") || v.whyNot("target_dials") == "" || v.whyNot("source_dials") == "" {
		t.Errorf("%+v", v)
	}
	r.listed("route_broken", r.route, true)

	// The person opens a port, and does nothing to the route.
	r.nas.Config.Listen.Address = "127.0.0.1:0"
	r.nas.Restart()
	r.awaitWay("target_dials")
	r.listed("route_broken", r.route, false)
}

func TestRouteFallsBackInAJobAndReturns(t *testing.T) {
	t.Parallel()
	const size = 8 << 20
	var direct forward
	r := newApartRig(t, true, false, func(r *archiveRig) { direct = r.forward(r.nas) })
	direct.Always(func(int) appliancetest.Plan {
		return appliancetest.Plan{ToClient: appliancetest.Fault{At: size * 3 / 4, Do: appliancetest.Drop}}
	})
	r.makeRoute(nil)
	r.awaitWay("target_dials")

	film := r.putFilm("first", size)
	j := r.run("first", nil)
	r.Eventually("half of the film", func() bool { return r.bytesThere(j.ID) >= size/2 })
	direct.shut()
	if detail := r.arrives(j.ID, "first", film); !strings.Contains(detail, "relay") {
		t.Errorf("carried by %q", detail)
	}
	if n := r.received(r.vault.wire); n > size*3/4 {
		t.Errorf("%d of %d bytes came through control, though half had arrived", n, size)
	}
	if v := r.awaitWay("relayed"); !strings.Contains(v.FallenBack, "direct, target dials") {
		t.Errorf("%+v", v)
	}
	r.listed("route_broken", r.route, true)

	// A job that crawls over the relay goes over to the direct way when that is back.
	r.Do("PATCH", "/routes/"+r.route+"?wait=60", map[string]any{"bandwidth": 16 << 10}, 200, nil)
	r.awaitWay("relayed")
	film = r.putFilm("second", size)
	j = r.run("second", nil)
	r.Eventually("the beginning of the film", func() bool { return r.bytesThere(j.ID) > 0 })
	direct.Always(nil)
	if v := r.awaitWay("target_dials"); v.FallenBack != "" {
		t.Errorf("%+v", v)
	}
	r.flowsThrough(direct)
	r.listed("route_broken", r.route, false)
	r.Do("PATCH", "/routes/"+r.route, map[string]any{"bandwidth": nil}, 200, nil)
	r.arrives(j.ID, "second", film)
}

func TestJobWaitsForAWay(t *testing.T) {
	t.Parallel()
	var direct forward
	r := newApartRig(t, true, false, func(r *archiveRig) { direct = r.forward(r.nas) })
	r.makeRoute(map[string]any{"kind": "direct", "bandwidth": 16 << 10})
	r.awaitWay("target_dials")
	film := r.putFilm("films", 4<<20)
	j := r.run("films", nil)
	r.goesOn(j.ID, "its start")
	direct.shut()
	r.listedAsWaiting("route_not_ready")
	r.explained(j.ID, "no transport works", "routes test "+r.route)
	direct.Always(nil)
	r.Do("PATCH", "/routes/"+r.route, map[string]any{"bandwidth": nil}, 200, nil)
	r.arrives(j.ID, "films", film)
}

// TestShareAndStreamGoOnWithEachOthersFiles: a job loses its share in the middle of a file, and gets it back before the end.
func TestShareAndStreamGoOnWithEachOthersFiles(t *testing.T) {
	t.Parallel()
	var direct forward
	r := newApartRig(t, true, false, func(r *archiveRig) {
		appliancetest.SeesOutboxOf(r.nas.Machine)(r.vault.Machine)
		direct = r.forward(r.nas)
	})
	h := newHook(t)
	var channel struct{ ID string }
	r.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "ops", "kind": "webhook", "settings": map[string]any{"url": h.URL}}, 201, &channel)
	r.Do("POST", "/projects/default/notifications/rules", map[string]any{"name": "routes", "trigger": "route_broken", "channels": []string{channel.ID}}, 201, nil)
	var gone atomic.Bool
	r.vault.beforeFiles(func(root string, op beneath.Op, _ string) error {
		switch {
		case op == beneath.OpLink || op == beneath.OpReflink: // as between two machines
			return syscall.EXDEV
		case root == "nas-outbox" && gone.Load():
			return syscall.EIO
		}
		return nil
	})
	r.makeRoute(map[string]any{"bandwidth": 16 << 10})
	r.awaitWay("shared_directory")
	film := r.putFilm("films", 8<<20)
	j := r.run("films", nil)
	r.goesOn(j.ID, "the start")
	gone.Store(true)
	r.awaitWay("target_dials")
	r.flowsThrough(direct)
	r.Eventually("a message", func() bool { return strings.Contains(fmt.Sprint(h.accepted()), "fallen back") })
	gone.Store(false)
	r.awaitWay("shared_directory")
	r.Do("PATCH", "/routes/"+r.route, map[string]any{"bandwidth": 0}, 200, nil)
	if detail := r.arrives(j.ID, "films", film); !strings.Contains(detail, "shared directory") {
		t.Errorf("carried by %q", detail)
	}
}

// TestRouteOutlivesRestartsAndKeys: one job goes on while each party restarts, the daemons without their keys.
func TestRouteOutlivesRestartsAndKeys(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, way := range []string{"source_dials", "relayed"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			r := newApartRig(t, false, way == "source_dials")
			r.makeRoute(map[string]any{"bandwidth": 16 << 10})
			first := r.awaitWay(way)
			film := r.putFilm("films", 8<<20)
			j := r.run("films", nil)
			r.goesOn(j.ID, "the start")
			for _, m := range []*machine{r.nas, r.vault} {
				m.Stop()
				path := m.Path("state", daemonhost.KeyFile)
				st, err := os.Stat(path)
				if err != nil || st.Mode().Perm() != 0o600 {
					t.Fatalf("the key of %s: %v, %v", m.Name, st, err)
				}
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
				m.Start()
				r.goesOn(j.ID, "the new key of "+m.Name)
			}
			r.restartWith(func() {})
			r.goesOn(j.ID, "the restart of control")
			if v := r.awaitWay(way); v.Source.PublicKey == first.Source.PublicKey || v.Target.PublicKey == first.Target.PublicKey {
				t.Errorf("a key is as before: %+v", v)
			}
			r.Do("PATCH", "/routes/"+r.route, map[string]any{"bandwidth": 0}, 200, nil)
			r.arrives(j.ID, "films", film)

			r.rest()
			for _, m := range []*machine{r.nas, r.vault} {
				was := r.awaitWay(way)
				m.Stop()
				if err := os.RemoveAll(m.Path("state", "")); err != nil {
					t.Fatal(err)
				}
				m.Start()
				r.awaitRoute("after "+m.Name+" has lost its data directory", func(v archiveRoute) bool {
					return v.Way == way && v.Source.PublicKey+v.Target.PublicKey != was.Source.PublicKey+was.Target.PublicKey
				})
			}
		})
	}
}

// TestRouteTakesNoOtherDaemonForItsSource: the source's address leads to a daemon with another key.
func TestRouteTakesNoOtherDaemonForItsSource(t *testing.T) {
	t.Parallel()
	var direct forward
	r := newApartRig(t, true, false, func(r *archiveRig) { direct = r.forward(r.nas) })
	other := r.machine("other")
	other.Start()
	r.makeRoute(map[string]any{"name": "other to vault", "source": other.ID, "source_root": "other-outbox", "kind": "direct"})
	elsewhere := r.awaitWay("target_dials").Source.Addresses[0]
	r.makeRoute(nil)
	r.awaitWay("target_dials")

	direct.Retarget(elsewhere)
	direct.CutAll()
	if why := r.awaitWay("relayed").whyNot("target_dials"); !strings.Contains(why, "key") {
		t.Errorf("the reason is %q", why)
	}
}

func TestJobWaitsForTheHoursOfItsRoute(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start() // over a shared directory
	opens := time.Now().UTC().Add(30 * time.Minute)
	r.Do("PATCH", "/routes/"+r.route, map[string]any{"hours": opens.Format("15:04") + "-" + opens.Add(time.Hour).Format("15:04") + " UTC"}, 200, nil)
	if v := r.awaitWay("shared_directory"); v.OpensAt == "" {
		t.Errorf("%+v", v)
	}
	film := r.putFilm("films", 1000)
	j := r.run("films", nil)
	r.awaitJob(j.ID, "waiting for its hours", func(j archiveJob) bool { return strings.Contains(j.Explanation.Summary, "hours of its route") })
	r.explained(j.ID, opens.Format("15:04"), "routes set "+r.route+" --hours always")
	r.listedAsWaiting("route_hours")
	if n := r.vault.times("transfer: intent"); n > 0 {
		t.Error("the transfer has begun outside its hours")
	}
	r.vault.clock.By(31 * time.Minute)
	r.arrives(j.ID, "films", film)

	for field, body := range map[string]map[string]any{"hours": {"hours": "at night"}, "bandwidth": {"bandwidth": 100}} {
		if status, text := r.Admin("PATCH", "/routes/"+r.route, body); status/100 != 4 || !bytes.Contains(text, []byte(field)) {
			t.Errorf("%v: %d %s", body, status, text)
		}
	}
}
