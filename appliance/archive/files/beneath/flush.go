package beneath

import (
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// Flusher flushes a whole file system in one call, which for thousands of small files costs a fraction of a flush of each.
type Flusher struct {
	root *Root
	dir  string
	fd   int // its own: the kernel tells a handle once of each write that failed since it was opened
}

// syncfsTells reports a kernel whose syncfs tells of failed writes.
var syncfsTells = sync.OnceValue(func() bool {
	var u unix.Utsname
	var major, minor int
	if unix.Uname(&u) != nil {
		return false
	}
	_, err := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor)
	return err == nil && (major > 5 || major == 5 && minor >= 17)
})

// Flusher returns the flusher of the file system that holds the directory; take it before the writes. It is nil where such a
// flush proves less than one of each file: with FUSE and over a network, and on kernels that keep its failures to themselves.
func (r *Root) Flusher(dir string) *Flusher {
	checked, err := check(OpOpen, dir)
	if err != nil || !syncfsTells() {
		return nil
	}
	fd, err := r.openat(checked, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	var st unix.Statfs_t
	if unix.Fstatfs(fd, &st) == nil && slices.Contains(flushedWhole, uint32(st.Type)) {
		return &Flusher{root: r, dir: dir, fd: fd}
	}
	unix.Close(fd)
	return nil
}

// ManyFiles is from how many files on one flush of their file system is worth the writes of other programs that it waits for.
const ManyFiles = 64

// FlusherFor is Flusher if there are many files to flush, and nil otherwise.
func (r *Root) FlusherFor(dir string, files int) *Flusher {
	if files < ManyFiles {
		return nil
	}
	return r.Flusher(dir)
}

// Flush is Sync of every file and SyncDir of every directory. SyncChanges then passes over what lies below the flusher's directory,
// unless that is the root, in which other file systems may be mounted. Without a flusher it does nothing.
func (f *Flusher) Flush() error {
	if f == nil {
		return nil
	}
	if err := f.root.before(OpSync, ""); err != nil {
		return f.root.fail(OpSync, "", err)
	}
	covered := f.root.unsynced.below(f.dir)
	if err := retryErr(func() error { return syncfs(f.fd) }); err != nil {
		return f.root.fail(OpSync, "", err)
	}
	for name, change := range covered {
		f.root.unsynced.synced(name, change)
	}
	return nil
}

// Close releases the handle, if there is a flusher.
func (f *Flusher) Close() {
	if f != nil {
		unix.Close(f.fd)
	}
}
