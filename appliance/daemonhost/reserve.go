package daemonhost

import (
	"os"
	"path/filepath"
	"sync"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath"
)

// A restore links files into the outbox, but must write their list there. A destination therefore keeps a file that it gives up when
// another program has filled the disk, so that nobody has to delete from a backup to get it back.

const (
	reserveBytes = 32 << 20
	// nearlyFull is too little for the list of a small folder.
	nearlyFull = 1 << 20
)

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
	case !r.tried && free > archive.DefaultKeepFreeBytes+reserveBytes:
		r.tried = true
		r.make()
	}
}

func (r *reserve) make() {
	if info, err := os.Lstat(r.path); err == nil && info.Size() == reserveBytes {
		return
	}
	_ = os.Remove(r.path) // what a crash has left
	f, err := os.OpenFile(r.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	if allocate(f, reserveBytes) != nil {
		_ = os.Remove(r.path)
	}
}
