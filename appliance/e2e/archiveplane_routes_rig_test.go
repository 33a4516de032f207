package e2e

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

// flowsThrough waits until more has come than probes bring.
func (r *archiveRig) flowsThrough(f forward) {
	r.t.Helper()
	before := r.received(f.Proxy)
	r.Eventually("the film on the direct way", func() bool {
		r.vault.clock.By(100 * time.Millisecond)
		return r.received(f.Proxy) > before+100_000
	})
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

// goesOn waits for more of a job's only file.
func (r *archiveRig) goesOn(id, after string) {
	r.t.Helper()
	had := r.bytesThere(id)
	r.Eventually("more of the film after "+after, func() bool {
		r.vault.clock.By(100 * time.Millisecond)
		return r.bytesThere(id) > had
	})
}

// listedAsWaiting waits until the list of jobs tells why its only one stands still.
func (r *archiveRig) listedAsWaiting(reason string) {
	r.t.Helper()
	r.Eventually("the job listed as waiting for "+reason, func() bool {
		_, list := r.Admin("GET", "/jobs?state=waiting", nil)
		r.vault.clock.By(time.Second)
		return bytes.Contains(list, []byte(`"reason":"`+reason+`"`))
	})
}
