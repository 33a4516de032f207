package beneath

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// ReadBack reads files as they would be after a power cut: it syncs each one and the directories above it, whoever wrote them, and
// then reads past the cache. It serves one verification or scrub, and is safe for concurrent use.
type ReadBack struct {
	root    *Root
	flushed bool // the root's whole file system is synced

	mu      sync.Mutex
	dirs    map[string]bool // that are synced
	devices map[uint64]bool // whose file system was examined
	warning string
}

// ReadBack begins a reading.
func (r *Root) ReadBack() *ReadBack {
	return &ReadBack{root: r, dirs: map[string]bool{}, devices: map[uint64]bool{}}
}

// ReadBackOwn is ReadBack for so many files that the caller has put in place and synced itself. Many are synced again in one call.
func (r *Root) ReadBackOwn(files int) *ReadBack {
	b := r.ReadBack()
	if f := r.FlusherFor("", files); f != nil {
		defer f.Close()
		b.flushed = f.Flush() == nil // an error may be about any program's file, so the syncs of single files then decide
	}
	if !b.flushed {
		r.ExpectSyncs(files)
	}
	return b
}

// Warning says why what was read so far may not be on a disk; "" if it is.
func (b *ReadBack) Warning() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.warning
}

func (b *ReadBack) warn(why string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.warning = cmp.Or(b.warning, why)
}

// Open syncs and opens a regular file.
func (b *ReadBack) Open(name string) (*Uncached, error) {
	u, err := b.open(name)
	if err == nil {
		u.bypassCache()
	}
	return u, err
}

// OpenNew is Open for a private file that the caller has just written, so that no process can keep its pages in the cache. The disk
// starts on a small one at once: opening many before reading any spares a wait for each.
func (b *ReadBack) OpenNew(name string) (*Uncached, error) {
	u, err := b.open(name)
	if err != nil {
		return nil, err
	}
	if u.Opened.Size > aheadBytes {
		u.bypassCache()
		return u, nil
	}
	u.dropCached()
	u.ahead = true
	readAhead(u.fd)
	return u, nil
}

const aheadBytes = 64 << 10

func (b *ReadBack) open(name string) (*Uncached, error) {
	f, err := b.root.Open(name)
	if err != nil {
		return nil, err
	}
	st, err := f.Stat()
	if err == nil {
		b.examine(f, st.Dev)
	}
	if err == nil && (!b.flushed || st.Dev != b.root.dev) {
		err = b.sync(f)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return &Uncached{File: f, reading: b, Opened: st}, nil
}

// examine goes by the file and not by the root, because other file systems may be mounted below that.
func (b *ReadBack) examine(f *File, device uint64) {
	b.mu.Lock()
	known := b.devices[device]
	b.devices[device] = true
	b.mu.Unlock()
	if !known {
		b.warn(ownCache(f.fd))
	}
}

func (b *ReadBack) sync(f *File) error {
	if err := f.Sync(); cannotSync(err) {
		b.warn("the file system cannot sync files")
	} else if err != nil {
		return err
	}
	return b.SyncDirs(path.Dir(f.name))
}

// cannotSync tells a file system that has no sync, or none for a reader, from a sync that has failed.
func cannotSync(err error) bool {
	var errno unix.Errno
	return errors.As(err, &errno) && (slices.Contains(optional[OpSyncDir], errno) || errno == unix.EROFS || errno == unix.EACCES)
}

// SyncDirs syncs a directory and those above it, each once.
func (b *ReadBack) SyncDirs(dir string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for ; !b.dirs[dir]; dir = path.Dir(dir) {
		synced, err := b.root.SyncDir(dir)
		if err != nil && !cannotSync(err) {
			return err
		}
		if !synced {
			b.warning = cmp.Or(b.warning, "a directory cannot be synced")
		}
		b.dirs[dir] = true
	}
	return nil
}
