package daemonhost

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/fsync"
)

// The files of the data directory that hold knownRoots.
const (
	rootsFile       = "roots.json"
	unmarkedFile    = "roots-unmarked.json"
	volumesFile     = "roots-volumes.json"
	destinationFile = "roots-destination.json"
)

// knownRoots are the roots that this daemon has used. One of them that lacks its owner file is most likely an empty mount point.
type knownRoots struct {
	ids []string
	// unmarked are the fingerprints of the roots that were read-only and so got no owner file, by ID.
	unmarked map[string]string
	// volumes are the disks of the roots, by ID.
	volumes map[string]knownVolume
	// inDestination are the paths of the roots below the destination, by ID.
	inDestination map[string]string
}

func readKnown(dataDir string) (*knownRoots, error) {
	k := &knownRoots{volumes: map[string]knownVolume{}}
	for name, into := range map[string]any{rootsFile: &k.ids, unmarkedFile: &k.unmarked, volumesFile: &k.volumes, destinationFile: &k.inDestination} {
		text, err := os.ReadFile(filepath.Join(dataDir, name))
		if err == nil {
			err = json.Unmarshal(text, into)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return &knownRoots{}, fmt.Errorf("%s: %w", filepath.Join(dataDir, name), err)
		}
	}
	return k, nil
}

// write stores the fingerprints first: a root that is known without its fingerprint would be refused.
func (k *knownRoots) write(dataDir string) error {
	store := func(name string, v any) error {
		text, err := json.Marshal(v)
		if err != nil {
			return err
		}
		return fsync.Replace(filepath.Join(dataDir, name), append(text, '\n'))
	}
	if k.unmarked != nil {
		if err := store(unmarkedFile, k.unmarked); err != nil {
			return err
		}
	}
	if err := store(volumesFile, k.volumes); err != nil {
		return err
	}
	if err := store(rootsFile, k.ids); err != nil || k.inDestination == nil {
		return err
	}
	return store(destinationFile, k.inDestination) // last: a root that is dropped here must be known nowhere else
}

// mayLackOwner reports a root that is new, or is the read-only directory that it was.
func (k *knownRoots) mayLackOwner(o opened) bool {
	if was, ok := k.unmarked[o.ID]; ok {
		return was == o.dir.Fingerprint()
	}
	return !slices.Contains(k.ids, o.ID)
}

// claim marks a root as this daemon's, or checks its mark.
func (k *knownRoots) claim(c *daemonconfig.Config, o opened) error {
	err := o.dir.Claim(beneath.Owner{Root: o.ID, Daemon: c.ClientID}, k.mayLackOwner(o))
	if _, unreadable := o.dir.Owner(); unreadable == nil && mayStayReadOnly(c, o, err) {
		return k.noteUnmarked(o)
	}
	if err == nil {
		k.note(o.ID)
	}
	return err
}

// reopen opens a root that this daemon has used, if it is there. With sameVolume it refuses a copy of the root on another disk.
func (k *knownRoots) reopen(c *daemonconfig.Config, r daemonconfig.Root, hook beneath.Hook, sameVolume bool) (*beneath.Root, error) {
	if _, err := os.Stat(r.Path); errors.Is(err, fs.ErrNotExist) {
		if c.InDestination(r) {
			return nil, destinationAway(c)
		}
		return nil, errNoDirectory(c, r)
	}
	dir, err := openRoot(c, r, hook)
	if err != nil {
		return nil, err
	}
	err = k.claim(c, opened{r, dir})
	if err == nil && sameVolume {
		err = k.checkVolume(opened{r, dir})
	}
	if err != nil {
		err = remedy(c, opened{r, dir}, err)
		_ = dir.Close()
		return nil, fmt.Errorf("root %s (%s): %w", r.ID, r.Path, err)
	}
	return dir, nil
}

func errNoDirectory(c *daemonconfig.Config, r daemonconfig.Root) error {
	advice := "mount its disk"
	if d, ok := archive.BackedUpDirectory(c.Name, r.ID, r.Path); ok {
		advice = "if its disk is not mounted, mount it; " + d.IfDeleted() + "; " + d.IfMoved("DESTINATION")
	}
	return fmt.Errorf("root %s: there is no directory %s; %s", r.ID, r.Path, advice)
}

var errOtherVolume = errors.New("it is another disk than before, with a copy of the owner file")

func (k *knownRoots) checkVolume(o opened) error {
	volume, err := o.dir.Volume()
	if was := k.volumes[o.ID].Volume; err == nil && was != "" && was != volume {
		return errOtherVolume
	}
	return err
}

// note records a root that has its owner file.
func (k *knownRoots) note(id string) {
	if delete(k.unmarked, id); !slices.Contains(k.ids, id) {
		k.ids = append(k.ids, id)
	}
}

func (k *knownRoots) noteUnmarked(o opened) error {
	if err := refuseEmptyReadOnly(o.dir); err != nil {
		return err
	}
	if k.note(o.ID); k.unmarked == nil {
		k.unmarked = map[string]string{}
	}
	k.unmarked[o.ID] = o.dir.Fingerprint()
	return nil
}

// mayStayReadOnly reports whether err refuses a write to a root from which content can be copied all the same.
func mayStayReadOnly(c *daemonconfig.Config, o opened, err error) bool {
	return beneath.CodeOf(err) == beneath.PermissionDenied && o.Kind == daemonconfig.Content && c.Role != "target"
}

// refuseEmptyReadOnly refuses what a mount point without its disk looks like to a daemon that is not root.
func refuseEmptyReadOnly(dir *beneath.Root) error {
	empty, err := dir.IsEmpty("")
	if empty {
		return &beneath.Error{Code: beneath.Unavailable, Op: beneath.OpVerify,
			Err: errors.New("the directory is empty and read-only; mount its file system, or let the daemon write there")}
	}
	return err
}
