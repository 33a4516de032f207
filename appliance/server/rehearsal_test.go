package server

import (
	"context"
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestANewPlaneIsOffInARehearsal(t *testing.T) {
	t.Parallel()
	o := planeOptions(t)
	testkit.NoError(t, testkit.Must(New(t.Context(), o)).Close(), MarkRehearsal(o.Config.DataDir))
	acts := func(context.Context) error { t.Error("the plane acts"); return nil }
	bridge := func(ctx context.Context, _ *base, _ *services) (plane, error) {
		return plane{prepare: acts, start: func() { _ = acts(ctx) }, runners: []runner{{"bridge", acts}}}, nil
	}
	a := testkit.Must(newWith(t.Context(), o, append(planes(), bridge, buildOverview)))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	testkit.NoError(t, a.Run(ctx, func() {
		defer stop()
		response := testkit.Must(http.Get(a.URL() + "/overview"))
		defer response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("its route: %s", response.Status)
		}
	}))
	for _, p := range a.planes {
		if len(p.runners)+len(p.workers) > 0 {
			t.Errorf("background work: %v %v", p.runners, p.workers)
		}
	}
}
