package demo

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"signalbox/transport/sim/shop"
)

func TestWorkersRunForADayWithoutPilingUp(t *testing.T) {
	w := &workers{random: rand.New(rand.NewPCG(1, 2))}
	start, kinds := time.Now(), map[string]int{}
	for now := start; now.Sub(start) < 24*time.Hour; now = now.Add(tick) {
		for _, e := range w.advance(now) {
			kinds[e.Kind]++
		}
	}
	open := kinds["task.received"] - kinds["task.succeeded"] - kinds["task.failed"]
	if kinds["task.failed"] == 0 || open != len(w.runs) || open > 20 || len(w.events) > 2*open {
		t.Errorf("reported %v, and kept %d runs with %d events", kinds, len(w.runs), len(w.events))
	}
}

func TestCancelledTaskNeverStarts(t *testing.T) {
	w := &workers{random: rand.New(rand.NewPCG(1, 2))}
	eta := time.Now().Add(time.Hour)
	id := w.submit(parameters{Name: shop.Charge.Name, ETA: float64(eta.Unix())}, nil)
	if err := w.cancel(id); err != nil {
		t.Fatal(err)
	}
	var kinds []string
	for _, e := range w.advance(eta.Add(time.Hour)) {
		if e.TaskID == id {
			kinds = append(kinds, e.Kind)
		}
	}
	if !slices.Equal(kinds, []string{"task.received", "task.revoked"}) {
		t.Errorf("events: %v", kinds)
	}
}
