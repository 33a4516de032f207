package heap

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
)

func limit() int64 { return debug.SetMemoryLimit(-1) }

func TestTheLimitFollowsWhatIsInUseUntilTheLastRelease(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	first, second := Tighten(), Tighten()
	if limit() != budget {
		t.Errorf("the limit of a small heap is %d", limit())
	}
	large := make([]byte, 2*budget) // never touched, so it takes no memory
	for limit() <= int64(len(large)) {
		runtime.GC()
	}
	runtime.KeepAlive(large)
	first()
	first()
	if limit() == math.MaxInt64 {
		t.Error("the limit ended before the last release")
	}
	second()
	if limit() != math.MaxInt64 {
		t.Errorf("a limit of %d is left", limit())
	}
}

func TestTheEnvironmentOverrides(t *testing.T) {
	t.Setenv("GOGC", "200")
	before := limit()
	defer Tighten()()
	if limit() != before {
		t.Errorf("the limit became %d", limit())
	}
}
