package task

import (
	"testing"

	"github.com/google/uuid"
)

func TestRebuildsAreBounded(t *testing.T) {
	var l rebuildLimiter
	for round, want := range []int{rebuildBurst, rebuildsPerRound, rebuildsPerRound} {
		got := 0
		for got <= want && l.allow(uuid.New()) {
			got++
		}
		if got != want {
			t.Errorf("round %d: %d rebuilds, want %d", round, got, want)
		}
		l.endRound()
	}
}
