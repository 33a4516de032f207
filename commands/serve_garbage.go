package commands

import (
	"runtime/debug"
	"sync"
)

// startGCPercent lets the heap reach 16 MiB before its first collection, which is more than a start allocates. It is not "never",
// for a start may migrate a large database.
const startGCPercent = 400

// starting is held by the start that has changed the collector's setting, which is one for the whole process.
var starting sync.Mutex

// putOffCollection keeps the garbage collector out of a start, of which it would take some 7 %. started, which may be called more
// than once, brings back what GOGC says and returns the start's garbage to the system.
func putOffCollection() (started func()) {
	if !starting.TryLock() {
		return func() {}
	}
	usual := debug.SetGCPercent(startGCPercent)
	if usual < 0 || usual > startGCPercent {
		debug.SetGCPercent(usual)
	}
	return sync.OnceFunc(func() {
		debug.SetGCPercent(usual)
		starting.Unlock()
		debug.FreeOSMemory()
	})
}
