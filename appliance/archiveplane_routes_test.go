package appliance_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
)

type archiveRoute struct {
	ID, Kind, State, Way string
	Ready                bool
	NotReadyBecause      []string `json:"not_ready_because"`
	FallenBack           string   `json:"fallen_back"`
	OpensAt              string   `json:"opens_at"`
	Ways                 []struct {
		Way, Reason string
		Works       bool
	}
	Source, Target struct {
		PublicKey string `json:"public_key"`
		Addresses []string
	}
}

// whyNot is the reason why a way does not work; "" when it does.
func (v archiveRoute) whyNot(way string) string {
	for _, w := range v.Ways {
		if w.Way == way {
			return w.Reason
		}
	}
	return "the route has no such way"
}

// newApartRig is a rig whose machines share no directory, and listen as said. Both are started.
func newApartRig(t *testing.T, nasListens, vaultListens bool, prepare ...func(*archiveRig)) *archiveRig {
	t.Helper()
	r := newArchiveRig(t)
	r.vault.Config.Shared = nil
	for m, listens := range map[*machine]bool{r.nas: nasListens, r.vault: vaultListens} {
		if !listens {
			m.Config.Listen.Address = daemonconfig.ListenOff
		}
	}
	for _, p := range prepare {
		p(r)
	}
	r.nas.Start()
	r.vault.Start()
	r.online(r.nas)
	r.online(r.vault)
	return r
}

// forward stands before a machine's listener, wherever the machine's log says that it is.
type forward struct {
	*appliancetest.Proxy
	logs *logs
}

func (r *archiveRig) forward(m *machine) forward {
	f := forward{appliancetest.StartProxy(r.t, ""), r.logs}
	m.Config.Listen.Advertise = []string{strings.TrimPrefix(f.URL(), "http://")}
	appliancetest.LogTo(f)(m.Machine)
	return f
}

func (f forward) Write(p []byte) (int, error) {
	var line struct{ Message, Address string }
	if json.Unmarshal(p, &line) == nil && line.Message == "listening for other daemons" {
		f.Retarget(line.Address)
	}
	return f.logs.Write(p)
}

func (f forward) shut() {
	f.Always(func(int) appliancetest.Plan { return appliancetest.Plan{Refuse: true} })
	f.CutAll()
}

// received is how many bytes have come back through a proxy.
func (r *archiveRig) received(p *appliancetest.Proxy) (n int64) {
	for i := range p.Count() {
		n += p.Link(r.t, i).Passed(appliancetest.ToClient)
	}
	return n
}

func (r *archiveRig) makeRoute(more map[string]any) {
	r.t.Helper()
	body := map[string]any{"name": "nas to vault", "source": r.nas.ID, "target": r.vault.ID, "source_root": "nas-outbox", "target_root": "vault-receive"}
	maps.Copy(body, more)
	var v archiveRoute
	r.Do("POST", "/routes", body, 201, &v)
	r.route = v.ID
}

// awaitRoute moves the target's clock on meanwhile, for it looks at a route that works once a minute.
func (r *archiveRig) awaitRoute(what string, as func(archiveRoute) bool) (v archiveRoute) {
	r.t.Helper()
	defer func() {
		if r.t.Failed() {
			r.t.Logf("the route: %+v", v)
		}
	}()
	r.Eventually("the route "+what, func() bool {
		v = archiveRoute{}
		r.Do("GET", "/routes/"+r.route, nil, 200, &v)
		if !as(v) && v.Ready {
			r.vault.clock.By(time.Second)
		}
		return as(v)
	})
	return v
}

func (r *archiveRig) awaitWay(way string) archiveRoute {
	r.t.Helper()
	return r.awaitRoute("over "+way, func(v archiveRoute) bool { return v.Way == way })
}

// putFilm makes content of random bytes at nas.
func (r *archiveRig) putFilm(name string, size int) []byte {
	film := make([]byte, size)
	_, _ = rand.Read(film)
	r.nas.Put("content", name+"/film.mkv", film)
	return film
}

// arrives waits for the job, compares the film, and returns how it was carried.
func (r *archiveRig) arrives(id, name string, film []byte) (detail string) {
	r.t.Helper()
	j := r.await(id, "completed")
	if got, err := os.ReadFile(r.vault.Path("content", name+"/film.mkv")); err != nil || !bytes.Equal(got, film) {
		r.t.Fatalf("the film has not arrived as it is: %d of %d bytes, %v", len(got), len(film), err)
	}
	attempts, evidence := j.step("transfer")
	if attempts != 1 {
		r.t.Errorf("TRANSFER took %d attempts: %s", attempts, r.story(id))
	}
	return fmt.Sprint(evidence["carrier_detail"])
}

// bytesThere is how much of a job's only file is at vault.
func (r *archiveRig) bytesThere(id string) int64 {
	names, _ := filepath.Glob(r.vault.Path("receive", "jobs/"+id+"-*/payload/*"))
	for _, name := range names {
		if st, err := os.Stat(name); err == nil {
			return st.Size()
		}
	}
	return 0
}

func TestRouteFindsItsWay(t *testing.T) {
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
	r.makeRoute(map[string]any{"kind": "direct"})
	v := r.awaitRoute("to be degraded", func(v archiveRoute) bool { return v.State == "degraded" })
	if why := strings.Join(v.NotReadyBecause, "\n"); !strings.Contains(why, "no way works") || v.whyNot("target_dials") == "" || v.whyNot("source_dials") == "" {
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
	before := r.received(direct.Proxy)
	direct.Always(nil)
	if v := r.awaitWay("target_dials"); v.FallenBack != "" {
		t.Errorf("%+v", v)
	}
	r.Eventually("the film on the direct way", func() bool {
		r.vault.clock.By(100 * time.Millisecond)
		return r.received(direct.Proxy) > before+100_000
	})
	r.listed("route_broken", r.route, false)
	r.Do("PATCH", "/routes/"+r.route, map[string]any{"bandwidth": nil}, 200, nil)
	r.arrives(j.ID, "second", film)
}

// TestRouteOutlivesRestartsAndKeys: one job goes on while each party restarts, the daemons without their keys.
func TestRouteOutlivesRestartsAndKeys(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"source_dials", "relayed"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			r := newApartRig(t, false, way == "source_dials")
			r.makeRoute(map[string]any{"bandwidth": 16 << 10})
			first := r.awaitWay(way)
			film := r.putFilm("films", 8<<20)
			j := r.run("films", nil)
			goesOn := func(after string) {
				t.Helper()
				had := r.bytesThere(j.ID)
				r.Eventually("more of the film after "+after, func() bool {
					r.vault.clock.By(100 * time.Millisecond)
					return r.bytesThere(j.ID) > had
				})
			}
			goesOn("the start")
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
				goesOn("the new key of " + m.Name)
			}
			r.restartWith(func() {})
			goesOn("the restart of control")
			if v := r.awaitWay(way); v.Source.PublicKey == first.Source.PublicKey || v.Target.PublicKey == first.Target.PublicKey {
				t.Errorf("a key is as before: %+v", v)
			}
			r.Do("PATCH", "/routes/"+r.route, map[string]any{"bandwidth": 0}, 200, nil)
			r.arrives(j.ID, "films", film)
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
	r.online(other)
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
