package daemonhost

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/human"
)

// roots are the directories of one daemon. They stay what they were when they were opened, but hold nothing open while they are idle.
// A disk that is mounted anew is taken up by the next roots; see watchDisks. Shares are not so.
type roots struct {
	list    []opened
	shares  map[string]*share
	devices daemon.Devices
	absent  error    // why a root was away when they were opened
	gone    sync.Map // the IDs of those that were ever found away

	inDestination map[string]string // as in knownRoots
}

type opened struct {
	daemonconfig.Root
	dir *beneath.Root
}

var kinds = map[daemonconfig.RootKind]pb.RootKind{
	daemonconfig.Content: pb.RootKind_ROOT_KIND_CONTENT,
	daemonconfig.Receive: pb.RootKind_ROOT_KIND_RECEIVE,
	daemonconfig.Outbox:  pb.RootKind_ROOT_KIND_OUTBOX,
}

// openRoots opens and claims every root. One that was used before may be away. With sameVolumes, so is one on another disk.
func openRoots(c *daemonconfig.Config, files func(root string) beneath.Hook, sameVolumes bool) (r *roots, err error) {
	r = &roots{shares: map[string]*share{}}
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	known, err := readKnown(c.DataDir)
	if err != nil {
		return r, err
	}
	all := known.allRoots(c)
	r.inDestination = known.inDestination
	for _, root := range all {
		if slices.Contains(known.ids, root.ID) {
			err = r.addKnown(c, known, root, hookOf(files, root.ID), sameVolumes)
		} else {
			err = r.addNew(c, known, root, hookOf(files, root.ID))
		}
		if err != nil {
			return r, err
		}
	}
	if err := r.releaseWhenIdle(known); err != nil {
		return r, err
	}

	for _, s := range c.Shared {
		dir, err := openDir(fmt.Sprintf("shared %s", s.Marker), s.Path, hookOf(files, s.Marker))
		r.shares[s.Marker] = &share{Share: s, machine: c.Name, hook: hookOf(files, s.Marker), dirs: []*beneath.Root{orAbsent(s.Path, dir, err)}}
	}
	return r, known.write(c.DataDir)
}

func (r *roots) addNew(c *daemonconfig.Config, known *knownRoots, root daemonconfig.Root, hook beneath.Hook) error {
	dir, err := openRoot(c, root, hook)
	if err != nil {
		return err
	}
	r.list = append(r.list, opened{root, dir})
	if err := apart(r.mounted()); err != nil {
		return err
	}
	if err := known.claim(c, opened{root, dir}); err != nil {
		return fmt.Errorf("root %s (%s): %w", root.ID, root.Path, remedy(c, opened{root, dir}, err))
	}
	return nil
}

func (r *roots) addKnown(c *daemonconfig.Config, known *knownRoots, root daemonconfig.Root, hook beneath.Hook, sameVolume bool) error {
	dir, err := known.reopen(c, root, hook, sameVolume)
	if err != nil {
		r.list = append(r.list, opened{root, beneath.Absent(root.Path, err)})
		r.absent = cmp.Or(r.absent, err)
		return nil
	}
	r.list = append(r.list, opened{root, dir})
	return apart(r.mounted())
}

// mounted are the roots that were there when they were opened.
func (r *roots) mounted() []opened {
	return slices.DeleteFunc(slices.Clone(r.list), func(o opened) bool { return o.dir.IsAbsent() })
}

// releaseWhenIdle notes which disk each root is on, and lets go of it.
func (r *roots) releaseWhenIdle(known *knownRoots) error {
	var list []mountedRoot
	for _, o := range r.mounted() {
		volume, err := o.dir.ReleaseWhenIdle()
		if err != nil {
			return fmt.Errorf("root %s (%s): %w", o.ID, o.Path, err)
		}
		device, _ := o.dir.Identity()
		list = append(list, mountedRoot{id: o.ID, volume: volume, device: device, numbersNames: o.dir.NumbersNames()})
	}
	r.devices = known.numberDevices(list)
	return nil
}

// orAbsent makes a directory that is no root hold nothing open while it is idle, or stands in for one that could not be opened.
func orAbsent(path string, dir *beneath.Root, err error) *beneath.Root {
	if err != nil {
		return beneath.Absent(path, err)
	}
	_, _ = dir.ReleaseWhenIdle() // one with an owner file that cannot be read stays open, and its use reports that
	return dir
}

// remedy adds what to do about a root of another daemon, of none, or on another disk.
func remedy(c *daemonconfig.Config, o opened, err error) error {
	switch {
	case errors.Is(err, beneath.ErrNoOwner):
		if empty, _ := o.dir.IsEmpty(""); empty {
			return fmt.Errorf("%w; mount it, or if this is its new, empty disk, run: %s", err, acceptCommand(c, o))
		}
		return fmt.Errorf("%w; %s; mount it, or if another program has removed %s, mark the root again: %s",
			err, archive.UnmarkedRoot, cmp.Or(o.StateDir, beneath.ControlDir), acceptCommand(c, o))
	case errors.Is(err, beneath.ErrOtherDaemon):
		return fmt.Errorf("%w; if its disk was moved here permanently, take it over: %s", err, acceptCommand(c, o))
	case errors.Is(err, errOtherVolume):
		return fmt.Errorf("%w; if it replaces that disk, run: %s", err, acceptCommand(c, o))
	}
	return err
}

func acceptCommand(c *daemonconfig.Config, o opened) string {
	if c.InDestination(o.Root) {
		return acceptDestinationCommand(c)
	}
	command := "signalbox daemon accept " + o.ID
	if empty, _ := o.dir.IsEmpty(""); empty {
		command += " --empty"
	}
	return command + " --config " + human.ShellWord(cmp.Or(c.File(), "FILE"))
}

func hookOf(files func(root string) beneath.Hook, root string) beneath.Hook {
	if files == nil {
		return nil
	}
	return files(root)
}

// openRoot opens a root with its state directory.
func openRoot(c *daemonconfig.Config, r daemonconfig.Root, hook beneath.Hook) (*beneath.Root, error) {
	dir, err := openDir("root "+r.ID, r.Path, hook)
	if err != nil || r.StateDir == "" {
		return dir, err
	}
	withoutState := dir
	defer func() { _ = withoutState.Close() }()
	dir, err = beneath.Open(r.Path, beneath.Options{Hook: hook, StateDir: r.StateDir})
	switch {
	case beneath.IsNotFound(err):
		return nil, fmt.Errorf("root %s: its state_dir %s is missing; mount the file system that holds it, or make a new one: %s",
			r.ID, r.StateDir, acceptCommand(c, opened{r, withoutState}))
	case err != nil:
		return nil, fmt.Errorf("root %s (%s): %w", r.ID, r.Path, err)
	}
	return dir, nil
}

// openDir opens a configured directory.
func openDir(what, path string, hook beneath.Hook) (*beneath.Root, error) {
	dir, err := beneath.Open(path, beneath.Options{Hook: hook})
	switch {
	case beneath.IsNotFound(err):
		return nil, fmt.Errorf("%s: there is no directory %s; create it, or mount the file system that holds it", what, path)
	case err != nil:
		return nil, fmt.Errorf("%s (%s): %w", what, path, err)
	}
	return dir, nil
}

// apart refuses the last root of the list if it and another one lie in each other: links on the way, or a second mount of
// the same directory, do not show in the configured paths. A mount of a directory inside another root cannot be seen.
func apart(list []opened) error {
	last := list[len(list)-1]
	for _, other := range list[:len(list)-1] {
		for _, p := range [][2]opened{{last, other}, {other, last}} {
			if p[0].Within(p[1].Root) {
				continue
			}
			in, err := liesIn(p[0].Path, p[1].dir)
			if err != nil {
				return fmt.Errorf("root %s (%s): %w", p[0].ID, p[0].Path, err)
			}
			if in {
				return fmt.Errorf("root %s (%s) is inside root %s (%s): a file would have two names; give each root a directory of its own",
					p[0].ID, p[0].Path, p[1].ID, p[1].Path)
			}
		}
	}
	return nil
}

// liesIn reports whether the directory at the path is the root or lies below it.
func liesIn(path string, root *beneath.Root) (bool, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false, err
	}
	device, inode := root.Identity()
	for {
		info, err := os.Stat(path)
		if err != nil {
			return false, err
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok && uint64(st.Dev) == device && st.Ino == inode {
			return true, nil
		}
		up := filepath.Dir(path)
		if up == path {
			return false, nil
		}
		path = up
	}
}

func (r *roots) close() {
	for _, o := range r.list {
		_ = o.dir.Close()
	}
	for _, s := range r.shares {
		s.close()
	}
}

func notFound(what, id string) error {
	return &beneath.Error{Code: beneath.NotFound, Op: beneath.OpVerify, Path: id, Err: fmt.Errorf("%s is not configured on this machine", what)}
}

// open verifies a root before a use.
func (r *roots) open(o opened) (*beneath.Root, error) {
	err := o.dir.Verify()
	return o.dir, err
}

// Root implements work.Roots.
func (r *roots) Root(id string) (*beneath.Root, error) {
	for _, o := range r.list {
		if o.ID == id {
			return r.open(o)
		}
	}
	return nil, notFound("root "+id, id)
}

// Shared implements work.Roots.
func (r *roots) Shared(marker string) (*beneath.Root, error) {
	s, ok := r.shares[marker]
	if !ok {
		return nil, notFound("shared outbox "+marker, marker)
	}
	return s.open()
}

// ContentRoots implements work.Roots.
func (r *roots) ContentRoots() []string {
	var ids []string
	for _, o := range r.list {
		if o.Kind == daemonconfig.Content {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

// engineRoots is the same for the engine.
func (r *roots) engineRoots() (list []daemon.Root, shares []daemon.Share) {
	for _, o := range r.list {
		list = append(list, daemon.Root{ID: o.ID, Kind: kinds[o.Kind], Path: o.Path, Open: func() (*beneath.Root, error) { return r.open(o) }})
	}
	for marker, s := range r.shares {
		shares = append(shares, daemon.Share{Marker: marker, Open: s.open})
	}
	return list, shares
}
