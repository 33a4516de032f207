package offsite

import (
	"context"
	"net/http"
	"os"
	"runtime"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
)

func TestMemoryDoesNotGrowWithTheDatabase(t *testing.T) {
	needs.Time(t)
	const size = 24 * partSize
	f := newFixture(t, s3test.Mock(t))
	file := f.local(monday, "sparse")
	testkit.NoError(t, os.Truncate(file.Path, size))
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := live()
	f.server.Intercept(func(http.ResponseWriter, *http.Request) bool {
		if grown := live() - before; grown > size/2 {
			t.Errorf("%d MiB are in use", grown>>20)
		}
		return false
	})
	_, _, err := f.store.Fetch(t.Context(), f.send(file), t.TempDir())
	testkit.NoError(t, err)
}

func TestSilentBucketDoesNotStopAStart(t *testing.T) {
	m := newFixture(t, s3test.Mock(t)).machine("e").start()
	m.server.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		<-r.Context().Done()
		return true
	})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond) // for startTimeout
	defer cancel()
	if m.own.Start(ctx); m.own.Replaced() {
		t.Error("the server has stopped")
	}
	m.clock.Advance(outageGrace)
	m.reports("did not respond in time")
}
