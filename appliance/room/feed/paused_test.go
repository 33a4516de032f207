package feed_test

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/pruning"
	"signalbox/appliance/room/feed"
)

func TestEventsStayWhilePruningIsPaused(t *testing.T) {
	t.Parallel()
	gate := testkit.Must(pruning.Open(t.TempDir()))
	testkit.NoError(t, gate.Pause("Stale."))
	r := newRig(t, feed.Options{Retained: 20, Age: time.Minute, Pruning: gate})
	a := r.agent("a")
	r.post(r.room("plaza", a), 100)
	r.clock.Advance(time.Hour)
	same(t, "swept", testkit.Must(r.feed.Sweep(ctx)), 0)
	same(t, "events", sequences(r.next(r.reader(a), 0, 200).Events), span(1, 100))
	testkit.NoError(t, gate.Resume(func(string) error { return nil }))
	same(t, "swept afterwards", testkit.Must(r.feed.Sweep(ctx)), 100)
}
