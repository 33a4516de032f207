package beneath

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// unsynced holds the directories whose entries, and the names whose attributes, were changed through a root and not synced since.
type unsynced struct {
	inherited sync.Once // syncs what a killed process has left in the cache

	mu      sync.Mutex
	changes uint64
	names   map[string]uint64 // the number of each name's latest change
}

// note records an operation that has succeeded.
func (u *unsynced) note(op Op, name string) {
	attributes := op == OpChmod || op == OpChown || op == OpSetTime || op == OpSetXattr
	if !attributes && !inParent[op] {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.names == nil {
		u.names = map[string]uint64{}
	}
	u.changes++
	if attributes {
		u.names[name] = u.changes
		return
	}
	delete(u.names, name)
	u.names[path.Dir(name)] = u.changes
}

// latest is 0 for a name that needs no sync.
func (u *unsynced) latest(name string) uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.names[name]
}

// synced forgets a name, unless it has changed again while it was synced.
func (u *unsynced) synced(name string, change uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.names[name] == change {
		delete(u.names, name)
	}
}

// below returns the latest changes of the names below a directory.
func (u *unsynced) below(dir string) map[string]uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	found, prefix := map[string]uint64{}, dir+"/"
	for name, change := range u.names {
		if strings.HasPrefix(name, prefix) {
			found[name] = change
		}
	}
	return found
}

func (u *unsynced) list() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Sorted(maps.Keys(u.names))
}

// SyncChanges makes every name and attribute durable that was changed through the root. The bytes of a file need File.Sync.
func (r *Root) SyncChanges(ctx context.Context) error {
	r.inside.unsynced.inherited.Do(r.writeBack)
	names := r.unsynced.list()
	r.ExpectSyncs(len(names))
	for _, name := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		change := r.unsynced.latest(name)
		if err := r.syncName(name); err != nil {
			return err
		}
		r.unsynced.synced(name, change)
	}
	if r.inside != r {
		return r.inside.SyncChanges(ctx)
	}
	return nil
}

// syncName syncs a directory or a file. For what is gone or cannot be opened, such as a symbolic link, it syncs the directory above.
func (r *Root) syncName(name string) error {
	_, err := r.SyncDir(name)
	if IsNotFound(err) { // also the answer for a file
		err = r.syncFile(name)
	}
	if name != "." && slices.Contains([]Code{NotFound, PathUnsafe, PermissionDenied, UnsupportedFormat}, CodeOf(err)) {
		return r.syncName(path.Dir(name))
	}
	return err
}

func (r *Root) syncFile(name string) error {
	f, err := r.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := f.Sync(); !cannotSync(err) {
		return err
	}
	return nil
}

// manySyncs is from how many names on it is faster to write out their whole file system first.
const manySyncs = 256

// ExpectSyncs speeds up the syncs of so many files or directories. It does not replace them.
func (r *Root) ExpectSyncs(n int) {
	if n >= manySyncs {
		r.writeBack()
	}
}

// writeBack writes out the root's file system. Its error may be about any program's file, so the syncs of single names decide.
func (r *Root) writeBack() {
	fd, err := r.openat(".", unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	_ = retryErr(func() error { return syncfs(fd) })
}
