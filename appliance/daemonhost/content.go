package daemonhost

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/plain"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
)

// content is the backend with what the host must know of it.
type content struct {
	backend.Backend
	inventory    daemon.Inventory
	capabilities []string
	refused      func() []error                                     // why torrent files are not used
	client       func(context.Context) (backend.Description, error) // nil: it is no torrent client
}

func (h *Host) openContent(ctx context.Context) (*content, error) {
	for _, r := range h.roots.mounted() {
		if r.Kind != daemonconfig.Content {
			continue
		}
		if err := sweep(r.dir); err != nil {
			return nil, fmt.Errorf("root %s (%s): %w", r.ID, r.Path, err)
		}
	}
	if h.o.Config.Backend.IsClient() {
		return h.openClient()
	}
	b, err := h.backend()
	if err != nil {
		return nil, err
	}
	about, err := b.Describe(ctx)
	if err != nil && h.roots.absent == nil {
		return nil, fmt.Errorf("backend: %w", err)
	}
	return &content{Backend: b, inventory: &reportingBackend{Backend: b, roots: h.roots, tell: h.refused}, capabilities: about.Capabilities, refused: b.Refused}, nil
}

// reportingBackend is the plain backend as inventory. It reports what a scan refuses once, and again if that was mended and
// came back.
type reportingBackend struct {
	*plain.Backend
	roots *roots
	tell  func(error)
	mu    sync.Mutex
	known map[string]bool
}

// ListResources lists, and tells what was refused.
func (b *reportingBackend) ListResources(ctx context.Context) (*backend.Listing, error) {
	defer b.roots.pin()()
	list, err := b.Backend.ListResources(ctx)
	if err != nil {
		return nil, err
	}
	// What could not be read because its disk was pulled meanwhile must not be reported as gone.
	for _, id := range b.roots.ContentRoots() {
		if _, err := b.roots.Root(id); err != nil {
			return nil, err
		}
	}
	b.look()
	return list, nil
}

func (b *reportingBackend) look() {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := map[string]bool{}
	for _, err := range b.Refused() { // at most 100
		text := err.Error()
		if now[text] = true; !b.known[text] {
			b.tell(err)
		}
	}
	b.known = now
}

// sweep removes the temporary files that a process killed while it wrote left among the backend's own torrent files. No
// other daemon works on the root: its database is locked.
func sweep(root *beneath.Root) error {
	const dir = beneath.ControlDir + "/torrents"
	err := root.ReadDir(dir, func(e beneath.Entry) error {
		if e.Type != 0 || !strings.HasPrefix(e.Name, beneath.ControlDir+"-tmp-") {
			return nil
		}
		return beneath.IgnoreNotFound(root.Unlink(dir + "/" + e.Name))
	})
	return beneath.IgnoreNotFound(err)
}

// cannotStart asks the kernel whether the library takes files. A probe file would wake the client that watches it.
func (h *Host) cannotStart() string {
	dir := h.o.Config.Backend.LibraryDir
	if dir == "" {
		return ""
	}
	if err := unix.Faccessat(unix.AT_FDCWD, dir, unix.W_OK|unix.X_OK, unix.AT_EACCESS); err != nil {
		return fmt.Sprintf("it cannot write to its library_dir %q: %v", dir, err)
	}
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) == nil && full(&st) {
		return fmt.Sprintf("the disk of its library_dir %q is full", dir)
	}
	return ""
}

// libraryRoom is the free space that a library must have, in bytes: enough for all but very large torrent files.
const libraryRoom = 1 << 20

// full reports a file system without room for a torrent file. Some tell no totals, and a tiny one may hold nothing else.
func full(st *unix.Statfs_t) bool {
	size := uint64(st.Bsize)
	return st.Bavail*size < min(libraryRoom, st.Blocks*size/2) || st.Files > 0 && st.Ffree == 0
}
