// Package heap trades processor time for memory while a process holds the files of a very large folder.
package heap

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// budget leaves room within 256 MiB for the program's code and for SQLite, which Go does not count.
const budget = 208 << 20

var state struct {
	sync.Mutex
	holders  int
	watching bool
}

// Tighten keeps Go's memory within the budget, or an eighth above what is in use if that is more, until release is called. Without
// it the heap grows to twice what is in use. GOGC and GOMEMLIMIT override it.
func Tighten() (release func()) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return func() {}
	}
	change(func() { state.holders++ })
	return sync.OnceFunc(func() { change(func() { state.holders-- }) })
}

func change(do func()) {
	state.Lock()
	defer state.Unlock()
	do()
	if state.holders == 0 {
		debug.SetMemoryLimit(math.MaxInt64)
		return
	}
	debug.SetMemoryLimit(limitFor(inUse()))
	if !state.watching {
		state.watching = true
		// Nothing refers to the new object, so this runs after the next collection.
		runtime.AddCleanup(new([32]byte), change, func() { state.watching = false })
	}
}

// limitFor follows what is in use, because under a lower limit the collector would run all the time.
func limitFor(inUse uint64) int64 { return int64(max(budget, inUse+inUse/8)) }

// inUse is what the last collection has found alive, and what is beside the heap.
func inUse() (bytes uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/memory/classes/metadata/other:bytes"},
		{Name: "/memory/classes/metadata/mspan/inuse:bytes"}, {Name: "/memory/classes/other:bytes"}}
	metrics.Read(samples)
	for _, s := range samples {
		bytes += s.Value.Uint64()
	}
	return bytes
}
