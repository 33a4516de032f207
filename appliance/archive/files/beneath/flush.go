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
		return &Flusher{root: r, fd: fd}
	}
	unix.Close(fd)
	return nil
}

// Flush is Sync of every file and SyncDir of every directory.
func (f *Flusher) Flush() error {
	if err := f.root.before(OpSync, ""); err != nil {
		return f.root.fail(OpSync, "", err)
	}
	return f.root.fail(OpSync, "", retryErr(func() error { return syncfs(f.fd) }))
}

// Close releases the handle.
func (f *Flusher) Close() { unix.Close(f.fd) }
