package history

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/kit/human"
)

// Copy is a backup on a disk of this machine, and a path in it.
type Copy struct {
	Root *beneath.Root // the caller must close it
	Name string        // of the backup in that root
	Path string        // spelled; empty for the whole directory
}

// ErrNoCopy is in the chain when a path lies in no plain copy.
var ErrNoCopy = errors.New("it is not in the copy of a backup")

// FindCopy says which backup an absolute path on this machine means. The path need not exist, since a deleted file does not.
// In a shared root it means the backup that has the path. The directory of a named backup, snapshot.Dir, stands for its top.
func FindCopy(ctx context.Context, path string) (*Copy, error) {
	c, err := findAbove(ctx, path)
	if real, linkErr := filepath.EvalSymlinks(path); errors.Is(err, ErrNoCopy) && linkErr == nil && real != path {
		return findAbove(ctx, real)
	}
	return c, err
}

func findAbove(ctx context.Context, path string) (*Copy, error) {
	notFound := ErrNoCopy
	for dir := path; ; dir = filepath.Dir(dir) {
		below := pathrule.Spell(strings.Trim(path[len(dir):], "/"))
		if spelled := strings.Trim(path[len(dir):], "/"); pathrule.CheckSpelled(spelled) == nil { // as a listing prints it
			below = spelled
		}
		switch c, err := copyIn(ctx, dir, below); {
		case beneath.CodeOf(err) == beneath.PermissionDenied: // a source has such a directory too, and needs no access to it
			notFound = fmt.Errorf("%w that this user may read: %s is private", ErrNoCopy, filepath.Join(dir, beneath.ControlDir))
		case c != nil || err != nil:
			return c, err
		}
		if dir == filepath.Dir(dir) {
			return nil, notFound
		}
	}
}

// copyIn is nil if the directory has no backup with that path.
func copyIn(ctx context.Context, dir, path string) (_ *Copy, err error) {
	var o beneath.Options
	if _, err := os.Lstat(filepath.Join(dir, beneath.ControlDir)); err != nil {
		// The setup for a torrent client puts it beside the root.
		o.StateDir = filepath.Join(filepath.Dir(dir), beneath.ControlDir+"-"+filepath.Base(dir))
		if _, err := os.Lstat(o.StateDir); err != nil {
			return nil, nil
		}
	}
	c := &Copy{}
	if c.Root, err = beneath.Open(dir, o); err != nil {
		return nil, err
	}
	found, err := c.choose(ctx, path)
	if !found || err != nil {
		return nil, errors.Join(err, c.Root.Close())
	}
	return c, nil
}

func (c *Copy) choose(ctx context.Context, path string) (found bool, err error) {
	names, err := snapshot.Names(c.Root)
	if err != nil {
		return false, err
	}
	for _, name := range names {
		if below, isInside := strings.CutPrefix(path+"/", snapshot.Dir(name)+"/"); isInside {
			c.Name, c.Path = name, strings.TrimSuffix(below, "/")
			return true, nil
		}
	}
	if !slices.Equal(names, []string{""}) {
		if names, err = c.having(ctx, names, path); err != nil || len(names) == 0 {
			return false, err
		}
	}
	if len(names) > 1 {
		for i, name := range names {
			names[i] = human.ShellWord(filepath.Join(c.Root.Dir(), snapshot.Dir(name), path))
		}
		return false, fmt.Errorf("several backups have this path; name one of %s", strings.Join(names, ", "))
	}
	c.Name, c.Path = names[0], path
	return true, nil
}

// having returns the backups that have a path in any record.
func (c *Copy) having(ctx context.Context, names []string, path string) (found []string, err error) {
	for _, name := range names {
		h, err := Open(ctx, c.Root, name)
		if err != nil {
			return nil, err
		}
		_, err = h.last(path)
		if h.Close(); err == nil {
			found = append(found, name)
		} else if !errors.Is(err, snapshot.ErrNoPath) {
			return nil, err
		}
	}
	return found, nil
}

// CopiesBelow returns those in a destination, which has them in a directory for each machine.
func CopiesBelow(dir string) (copies []string) {
	for _, levels := range []string{"*", "*/*"} {
		found, _ := fs.Glob(os.DirFS(dir), levels+"/"+snapshot.Dir("")) // it fails only for a bad pattern
		for _, own := range found {
			copies = append(copies, filepath.Join(dir, strings.TrimSuffix(own, snapshot.Dir(""))))
		}
	}
	return copies
}
