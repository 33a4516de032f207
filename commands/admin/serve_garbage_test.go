package admin

import (
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestStartLeavesTheCollectorAsItWasSet(t *testing.T) {
	percent := func() int {
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return int(int64(sample[0].Value.Uint64()))
	}
	defer debug.SetGCPercent(percent())
	for usual, during := range map[int]int{50: startGCPercent, 100: startGCPercent, 800: 800, -1: -1} {
		debug.SetGCPercent(usual)
		hasStarted.Store(false)
		started := putOffCollection()
		second := putOffCollection()
		if got := percent(); got != during {
			t.Errorf("GOGC=%d: %d during the start, want %d", usual, got, during)
		}
		started()
		second()
		started()
		if got := percent(); got != usual {
			t.Errorf("GOGC=%d: %d after the start", usual, got)
		}
	}
}
