package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// switched puts a proxy before the holder's client, which is away while the result is true.
func (r *clientRig) switched(h *holder) *atomic.Bool {
	u, err := url.Parse(h.Config.Backend.URL)
	if err != nil {
		r.t.Fatal(err)
	}
	var away atomic.Bool
	transport := &http.Transport{}
	proxy := &httputil.ReverseProxy{Transport: transport, Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(&url.URL{Scheme: u.Scheme, Host: u.Host}) }}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if away.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, req)
	}))
	r.t.Cleanup(transport.CloseIdleConnections)
	r.t.Cleanup(server.Close)
	h.Config.Backend.URL = server.URL + u.Path
	return &away
}

// TestJobWaitsForAClientThatIsAway has the target's client away when its daemon starts, and again for more attempts than a step has.
func TestJobWaitsForAClientThatIsAway(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newClientRig(t)
	from, to := r.mocked("from", "transmission 4.0.6"), r.mocked("to", "qbittorrent 5.0.4")
	away := r.switched(to)
	away.Store(true)
	r.startAll()
	r.between(from, to)
	r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.refused(r.copying("pack", nil), "backend_unavailable", "qBittorrent")

	away.Store(false)
	to.onStep(pb.JobStep_JOB_STEP_VERIFY, func(*pb.Command) { away.Store(true) })
	j := r.startJob(r.copying("pack", nil))
	for attempt := 1; attempt <= archive.StepAttempts+1; attempt++ {
		r.awaitJob(j.ID, "waiting for the client", func(j archiveJob) bool {
			n, _ := j.step("verify")
			return n >= attempt && j.Waiting != nil && j.Waiting.Reason == "backend_unavailable"
		})
		r.explained(j.ID, "torrent client")
		away.Store(attempt <= archive.StepAttempts)
		r.Admin("POST", "/jobs/"+j.ID+"/retry", map[string]any{})
	}
	r.await(j.ID, "completed")
	r.holds(to, torrentState{Name: "pack", Labels: []string{}})
	for _, words := range []string{"the torrent client cannot be used", "the torrent client is back"} {
		if !strings.Contains(r.logs.String(), words) {
			t.Errorf("no log says %q", words)
		}
	}
}
