package daemonhost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/fault"
)

// Accepted is what Accept did.
type Accepted struct {
	Root string `json:"root"`
	Path string `json:"path"`
	// Was is the client ID of the daemon that the root belonged to; empty when it had no owner file, or that named none.
	Was string `json:"was"`
	// Daemon is the client ID of the daemon that it belongs to now.
	Daemon string `json:"daemon"`
}

// Accept makes a configured root this daemon's: one whose disk was moved here, or one that has lost its owner file, together with
// the outbox and receive roots within it. A root that is this daemon's already stays as it is. An empty directory without an
// owner file may be a mount point, and is refused unless empty is set; so is always the directory of another root. Then nothing
// is written. NotFound when no root of that id is configured. daemonconfig.DestinationID stands for all roots in the destination.
func Accept(c *daemonconfig.Config, id string, empty bool) (Accepted, error) {
	if id == daemonconfig.DestinationID && c.Destination != "" {
		return acceptDestination(c, empty)
	}
	return acceptRoot(c, id, empty, (*beneath.Root).Accept)
}

// TakeOver is Accept for the directory that a user has named for a backup. Its root ID follows from its path, so one that was
// renamed, moved or copied has the mark of another root, which is replaced.
func TakeOver(c *daemonconfig.Config, id string) (Accepted, error) {
	if id == daemonconfig.DestinationID && c.Destination != "" {
		return acceptDestination(c, true)
	}
	return acceptRoot(c, id, true, (*beneath.Root).TakeOver)
}

// markFunc writes an owner file, and returns the earlier owner.
type markFunc func(*beneath.Root, beneath.Owner) (beneath.Owner, error)

func acceptRoot(c *daemonconfig.Config, id string, empty bool, mark markFunc) (Accepted, error) {
	roots := c.Roots
	if known, err := readKnown(c.DataDir); err == nil { // the configured roots need no data directory
		roots = known.allRoots(c)
	}
	i := slices.IndexFunc(roots, func(r daemonconfig.Root) bool { return r.ID == id })
	if i < 0 {
		return Accepted{}, fault.New(fault.NotFound, "the configuration has no root %q", id)
	}
	r := roots[i]
	was, err := accept(c, r, empty, mark)
	if err != nil {
		return Accepted{}, err
	}
	for _, inner := range c.Roots {
		if !inner.Within(r) {
			continue
		}
		if err := os.MkdirAll(inner.Path, 0o700); err != nil {
			return Accepted{}, err
		}
		if _, err := accept(c, inner, true, mark); err != nil {
			return Accepted{}, err
		}
	}
	return Accepted{Root: id, Path: r.Path, Was: was.Daemon, Daemon: c.ClientID}, nil
}

func accept(c *daemonconfig.Config, r daemonconfig.Root, empty bool, mark markFunc) (was beneath.Owner, err error) {
	dir, err := openDir("root "+r.ID, r.Path, nil)
	if err != nil {
		return was, err
	}
	bare, err := dir.IsEmpty("")
	if err = errors.Join(err, dir.Close()); err != nil {
		return was, err
	}
	if _, err := os.Stat(filepath.Join(r.ControlDir(), filepath.Base(beneath.OwnerFile))); errors.Is(err, fs.ErrNotExist) && bare && !empty {
		return was, fmt.Errorf("root %s (%s) is empty: %w; if it is mounted, add --empty", r.ID, r.Path,
			&beneath.Error{Code: beneath.Unavailable, Op: beneath.OpVerify, Path: beneath.OwnerFile, Err: beneath.ErrNoOwner})
	}
	if r.StateDir != "" {
		if err := os.Mkdir(r.StateDir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return was, err
		}
	}
	if dir, err = openRoot(c, r, nil); err != nil {
		return was, err
	}
	defer func() { _ = dir.Close() }()
	was, err = mark(dir, beneath.Owner{Root: r.ID, Daemon: c.ClientID})
	if found, unreadable := dir.Owner(); unreadable == nil && found.Root == "" && mayStayReadOnly(c, opened{r, dir}, err) {
		err = acceptUnmarked(c, opened{r, dir})
	}
	if err != nil {
		return was, fmt.Errorf("root %s (%s): %w", r.ID, r.Path, err)
	}
	return was, acceptVolume(c, opened{r, dir})
}

// acceptVolume has a running daemon take the root although it is not on the volume that it was on.
func acceptVolume(c *daemonconfig.Config, o opened) error {
	known, err := readKnown(c.DataDir)
	if err != nil {
		return err
	}
	if err := known.checkVolume(o); !errors.Is(err, errOtherVolume) {
		return err
	}
	known.volumes[o.ID] = knownVolume{Device: known.volumes[o.ID].Device}
	return known.write(c.DataDir)
}

// acceptUnmarked takes the present fingerprint of a read-only root.
func acceptUnmarked(c *daemonconfig.Config, o opened) error {
	known, err := readKnown(c.DataDir)
	if err == nil {
		err = known.noteUnmarked(o)
	}
	if err != nil {
		return err
	}
	return known.write(c.DataDir)
}
