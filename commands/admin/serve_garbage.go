package admin

import (
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// startGCPercent lets the heap reach 16 MiB before its first collection, which is more than a start allocates. It is not "never",
// for a start may migrate a large database.
const startGCPercent = 400

// hasStarted is set by a process's first server. Only tests start more, and share the collector with them.
var hasStarted atomic.Bool

// putOffCollection keeps the garbage collector out of the first start, of which it would take some 7 %. started, which may be
// called more than once, brings back what GOGC says and returns the start's garbage to the system.
func putOffCollection() (started func()) {
	if hasStarted.Swap(true) {
		return func() {}
	}
	usual := debug.SetGCPercent(startGCPercent)
	if usual < 0 || usual > startGCPercent {
		debug.SetGCPercent(usual)
	}
	return sync.OnceFunc(func() {
		debug.SetGCPercent(usual)
		debug.FreeOSMemory()
	})
}
