package daemonhost

import (
	"os"
	"path/filepath"
	"sync"

	"signalbox/appliance/archive/files/beneath"
)

// A restore links files into the outbox, but must write their list there. A destination therefore keeps a file that it gives up when
// another program has filled the disk, so that nobody has to delete from a backup to get it back.

const (
	reserveBytes = 32 << 20
	// nearlyFull is too little for the list of a small folder.
	nearlyFull = 1 << 20
)

// reserveFor is smaller on a disk with little free space, which is the likeliest to fill up. It is 0 if it would be too small to help.
func reserveFor(free uint64) int64 {
	size := min(free/32, reserveBytes)
	if size < 2*nearlyFull {
		return 0
	}
	return int64(size)
}

// reserve is that file.
type reserve struct {
	mu    sync.Mutex
	path  string
	tried bool // to make it, since it was last given up; a disk is not woken for that again
}

func newReserve(destination string) *reserve {
	return &reserve{path: filepath.Join(destination, beneath.ControlDir, "reserve")}
}

// adjust gives the reserve up or makes it, by the free space at the outbox. It is no error if the file system cannot keep one.
func (r *reserve) adjust(outbox *beneath.Root) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch _, free, err := outbox.Space(); {
	case err != nil:
	case free < nearlyFull:
		_ = os.Remove(r.path)
		r.tried = false
	case !r.tried && reserveFor(free) > 0:
		r.tried = true
		r.make(reserveFor(free))
	}
}

func (r *reserve) make(size int64) {
	if info, err := os.Lstat(r.path); err == nil && info.Size() >= size {
		return
	}
	_ = os.Remove(r.path) // a smaller one, or what a crash has left
	f, err := os.OpenFile(r.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	if allocate(f, size) != nil {
		_ = os.Remove(r.path)
	}
}
