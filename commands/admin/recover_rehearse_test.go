package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/recovery/rebuild"
)

func TestARehearsalFailsOnceBackupsHaveStopped(t *testing.T) {
	now := time.Now()
	for _, tt := range []struct {
		hours     time.Duration
		selection rebuild.Selection
		problems  int
	}{{47, rebuild.Selection{}, 0}, {49, rebuild.Selection{}, 1}, {49, rebuild.Selection{AsOf: now}, 0}} {
		done := rebuild.Result{Source: rebuild.Source{Name: "copy", At: now.Add(-tt.hours * time.Hour)}, Settings: rebuild.Settings{Config: config.Default()}}
		if got := rehearsalProblems(rebuild.Options{Now: now, Selection: tt.selection}, done); len(got) != tt.problems {
			t.Errorf("%+v: %v", tt, got)
		}
	}
}

func TestThePredecessorIsAskedAtItsPublicAddress(t *testing.T) {
	for status, running := range map[int]bool{http.StatusOK: true, http.StatusBadGateway: false, http.StatusFound: false} {
		s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		p := rebuild.Predecessor{Host: "another machine", Config: config.Config{Server: config.Server{PublicURL: s.URL}}}
		if got := respondingAddress(t.Context(), p); (got == s.URL) != running {
			t.Errorf("%d: %q", status, got)
		}
		s.Close()
	}
}
