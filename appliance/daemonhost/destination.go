package daemonhost

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/wake"
)

// A destination holds one content root for each directory that is backed up to it, at MACHINE/DIRECTORY. Their owner files are the
// only record that is needed to find them.

// maxDestinationRoots bounds what a server can have created.
const maxDestinationRoots = 100

// markedDir is a directory of the destination with an owner file.
type markedDir struct {
	beneath.Owner
	path string // MACHINE/DIRECTORY
}

// ownerOf is zero for a directory that is missing, unreadable or without an owner file.
func ownerOf(path string) beneath.Owner {
	dir, err := beneath.Open(path, beneath.Options{})
	if err != nil {
		return beneath.Owner{}
	}
	defer func() { _ = dir.Close() }()
	owner, _ := dir.Owner()
	return owner
}

// OwnerOf is the client ID of the daemon that has a directory as a root or as its destination; "" if none has.
func OwnerOf(path string) string {
	marker := filepath.Join(path, beneath.ControlDir, string(daemonconfig.Receive))
	return cmp.Or(ownerOf(path).Daemon, ownerOf(marker).Daemon)
}

// IsBackupCopy reports a directory that a destination keeps. The destination finds it only by its mark.
func IsBackupCopy(path string) bool {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	destination := filepath.Dir(filepath.Dir(path))
	owner := ownerOf(filepath.Join(destination, beneath.ControlDir, string(daemonconfig.Receive))).Daemon
	return owner != "" && owner == ownerOf(path).Daemon
}

// subdirectories follows no link, and passes over what cannot be read, such as lost+found.
func subdirectories(path string) (names []string) {
	entries, _ := os.ReadDir(path)
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), beneath.ControlDir) {
			names = append(names, e.Name())
		}
	}
	return names
}

func markedDirs(destination string) (list []markedDir) {
	for _, machine := range subdirectories(destination) {
		for _, name := range subdirectories(filepath.Join(destination, machine)) {
			path := filepath.Join(machine, name)
			if owner := ownerOf(filepath.Join(destination, path)); daemonconfig.ValidRootID(owner.Root) {
				list = append(list, markedDir{owner, path})
			}
		}
	}
	return list
}

// destinationMounted reports whether the destination is on the disk that this daemon has marked.
func destinationMounted(c *daemonconfig.Config) bool {
	marker, ok := c.DestinationMarker()
	return ok && ownerOf(marker.Path) == beneath.Owner{Root: marker.ID, Daemon: c.ClientID}
}

// findInDestination returns the paths of the destination's roots by ID. A known one is dropped only if its directory or its owner file
// is gone from the disk: while that is away, it must not be reported as deleted.
func findInDestination(c *daemonconfig.Config, known map[string]string) map[string]string {
	if !destinationMounted(c) {
		return known
	}
	found := map[string]string{}
	for id, path := range known {
		if !isGone(c, path) {
			found[id] = path
		}
	}
	for _, d := range markedDirs(c.Destination) {
		configured := slices.ContainsFunc(c.Roots, func(r daemonconfig.Root) bool { return r.ID == d.Root })
		if d.Daemon == c.ClientID && found[d.Root] == "" && !configured {
			found[d.Root] = d.path
		}
	}
	if !destinationMounted(c) { // it was pulled meanwhile
		return known
	}
	return found
}

// isGone is false for an empty directory, which may be the mount point of another disk.
func isGone(c *daemonconfig.Config, path string) bool {
	path = filepath.Join(c.Destination, path)
	entries, err := os.ReadDir(path)
	if err != nil || len(entries) == 0 {
		return errors.Is(err, fs.ErrNotExist)
	}
	_, err = os.Lstat(filepath.Join(path, beneath.OwnerFile))
	return errors.Is(err, fs.ErrNotExist)
}

// allRoots are the configured roots and those of the destination. It forgets the ones that were deleted there.
func (k *knownRoots) allRoots(c *daemonconfig.Config) []daemonconfig.Root {
	if c.Destination == "" {
		return c.Roots
	}
	found := findInDestination(c, k.inDestination)
	for id := range k.inDestination {
		if found[id] == "" {
			k.ids = slices.DeleteFunc(k.ids, func(other string) bool { return other == id })
			delete(k.volumes, id)
		}
	}
	k.inDestination = found
	all := slices.Clone(c.Roots)
	for _, id := range slices.Sorted(maps.Keys(found)) {
		all = append(all, daemonconfig.Root{ID: id, Kind: daemonconfig.Content, Path: filepath.Join(c.Destination, found[id])})
	}
	return all
}

// destinationChanged reports a root that was created, moved or deleted since the roots were opened.
func (h *Host) destinationChanged() bool {
	c := h.o.Config
	return c.Destination != "" && !maps.Equal(findInDestination(c, h.roots.inDestination), h.roots.inDestination)
}

// createRoot marks a directory of the destination as a content root, which the next engine then has.
func (h *Host) createRoot(q *pb.RootRequest) error {
	c := h.o.Config
	if _, err := h.roots.Root(q.GetRootId()); err == nil {
		return nil
	}
	if err := checkRootRequest(q); err != nil {
		return err
	}
	h.creating.Lock()
	defer h.creating.Unlock()
	if !destinationMounted(c) {
		return destinationAway(c)
	}
	if found := findInDestination(c, h.roots.inDestination); found[q.GetRootId()] == "" {
		if len(found) >= maxDestinationRoots {
			return fmt.Errorf("%s holds %d directories, which is the limit", c.Destination, len(found))
		}
		if err := markNewRoot(c, q); err != nil {
			return err
		}
	}
	if h.destinationChanged() {
		wake.Hint(h.newRoots)
	}
	return nil
}

func checkRootRequest(q *pb.RootRequest) error {
	if !daemonconfig.ValidRootID(q.GetRootId()) || !strings.HasPrefix(q.GetRootId(), q.GetMachine()+".") {
		return fmt.Errorf("%q is not the ID of a root of machine %q", q.GetRootId(), q.GetMachine())
	}
	for _, name := range []string{q.GetMachine(), q.GetDirectory()} {
		if pathrule.Check(name) != nil || strings.Contains(name, "/") || strings.HasPrefix(name, beneath.ControlDir) {
			return fmt.Errorf("%q cannot be the name of a directory in the destination", name)
		}
	}
	return nil
}

// markNewRoot takes over a directory without an owner file, such as a copy that rsync has made.
func markNewRoot(c *daemonconfig.Config, q *pb.RootRequest) error {
	for _, d := range markedDirs(c.Destination) {
		if d.Root == q.GetRootId() {
			return fmt.Errorf("%s belongs to another daemon; if that is no longer used, take it over on that machine: %s",
				filepath.Join(c.Destination, d.path), acceptDestinationCommand(c))
		}
	}
	path := filepath.Join(q.GetMachine(), q.GetDirectory())
	for n := 2; ownerOf(filepath.Join(c.Destination, path)) != (beneath.Owner{}); n++ {
		path = fmt.Sprintf("%s/%s-%d", q.GetMachine(), q.GetDirectory(), n)
	}
	top, err := beneath.Open(c.Destination, beneath.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = top.Close() }()
	if _, err := top.MkdirAll(path, 0o700); err != nil { // the original's own mode is not known, and may be all that guards its files
		return err
	}
	for _, parent := range []string{q.GetMachine(), ""} {
		if _, err := top.SyncDir(parent); err != nil {
			return err
		}
	}
	dir, err := beneath.Open(filepath.Join(c.Destination, path), beneath.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	if err := dir.Claim(beneath.Owner{Root: q.GetRootId(), Daemon: c.ClientID}, true); err != nil {
		return err
	}
	return acceptVolume(c, opened{daemonconfig.Root{ID: q.GetRootId()}, dir}) // a root of that ID may have been on the disk before this one
}

func destinationAway(c *daemonconfig.Config) error {
	return fmt.Errorf("the disk of %s is not mounted; if a new one has replaced it, run: %s --empty", c.Destination, acceptDestinationCommand(c))
}

func acceptDestinationCommand(c *daemonconfig.Config) string {
	return "signalbox daemon accept " + daemonconfig.DestinationID + " --config " + human.ShellWord(c.File())
}

// acceptDestination makes the destination and the roots in it this daemon's. The marker is last, so that an interrupted run can be repeated.
func acceptDestination(c *daemonconfig.Config, empty bool) (Accepted, error) {
	marker, _ := c.DestinationMarker()
	was := ownerOf(marker.Path)
	if err := prepareDestination(c.Destination, empty); err != nil {
		return Accepted{}, err
	}
	var roots []daemonconfig.Root
	for _, d := range markedDirs(c.Destination) {
		// Other daemons' roots may lie at the same depth, if the destination is the top of a disk.
		if d.Daemon == was.Daemon || strings.HasPrefix(d.Root, filepath.Dir(d.path)+".") {
			roots = append(roots, daemonconfig.Root{ID: d.Root, Kind: daemonconfig.Content, Path: filepath.Join(c.Destination, d.path)})
		}
	}
	for _, r := range c.Roots {
		if c.InDestination(r) && r != marker {
			roots = append(roots, r)
		}
	}
	for _, r := range append(roots, marker) {
		if err := os.MkdirAll(r.Path, 0o700); err != nil {
			return Accepted{}, err
		}
		if _, err := accept(c, r, true, (*beneath.Root).Accept); err != nil {
			return Accepted{}, err
		}
	}
	_ = fsync.Path(c.Destination) // some file systems sync no directories
	return Accepted{Root: daemonconfig.DestinationID, Path: c.Destination, Was: was.Daemon, Daemon: c.ClientID}, nil
}
