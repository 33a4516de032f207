package console_test

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/sim/agentclient"
)

// BenchmarkIngestWithTenConsoles compares the most that ingest can do with and without ten live pages. A round takes about 20 s and
// measures without, with, and without again, so that the database's growth hits both alike. Run it with -benchtime=5x.
func BenchmarkIngestWithTenConsoles(b *testing.B) {
	s := appliancetest.Start(b)
	ws, err := agentclient.DialWS(b.Context(), s.Mint("web").Config)
	if err != nil {
		b.Fatal(err)
	}
	ws.Deadline(time.Now().Add(time.Hour))
	var work sync.WaitGroup
	defer work.Wait()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	rec := agentclient.NewRecorder()
	work.Go(func() {
		if err := (agentclient.Load{Batch: 100, Window: 8, Data: agentclient.DefaultData, Engine: "celery"}).RunWS(ctx, ws, rec); err != nil {
			b.Error(err)
		}
	})
	const span = 4 * time.Second
	rate := func() float64 {
		start, before := time.Now(), rec.Acked.Load()
		<-time.After(span)
		return float64(rec.Acked.Load()-before) / time.Since(start).Seconds()
	}
	pages := []string{"/p/default/tasks", "/", "/p/default/tasks?state=started", "/p/default/workers", "/p/default/failures"}
	visitors := []*visitor{signedIn(b, s, "admin"), signedIn(b, s, "operator"), signedIn(b, s, "viewer")}
	rate()

	var with, without float64
	for b.Loop() {
		without += rate()
		var tabs []*liveTab
		for i := range 10 {
			v := visitors[i%len(visitors)]
			tab := v.follow(v.get(pages[i%len(pages)]).shows())
			tabs = append(tabs, tab)
			work.Go(func() { _, _ = io.Copy(io.Discard, tab.lines) })
		}
		rate() // new streams spend their savings
		with += rate() + rate()
		for _, tab := range tabs {
			tab.body.Close()
		}
		without += rate()
	}
	lost := 100 * (1 - with/without)
	b.ReportMetric(without/float64(2*b.N), "events/s")
	b.ReportMetric(lost, "%lost")
	if lost > 3*5 {
		b.Errorf("ingest lost %.1f %%; the budget is 5 %%", lost)
	}
}
