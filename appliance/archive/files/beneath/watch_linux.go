package beneath

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Watch learns from the kernel whether anything below some roots has changed, without touching their disks. It misses writes through
// a memory map that is still open, changes through a hard link that lies elsewhere, and a new mount inside a root.
type Watch struct {
	events *os.File // closed by the garbage collector if nobody else does
	room   int      // for more directories
}

// changes is all that a listing could notice. One event for each directory is enough.
const changes = unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_ATTRIB | unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE | unix.IN_DELETE_SELF |
	unix.IN_MOVE_SELF | unix.IN_ONESHOT | unix.IN_ONLYDIR

// changedOnlyHere are the file systems that nobody but this kernel writes to.
var changedOnlyHere = []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC}

// NewWatch watches every directory of the roots but their ControlDir. It fails if one cannot be watched.
func NewWatch(ctx context.Context, roots ...*Root) (*Watch, error) {
	text, err := os.ReadFile("/proc/sys/fs/inotify/max_user_watches")
	if err != nil {
		return nil, err
	}
	limit, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, err
	}
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	w := &Watch{events: os.NewFile(uintptr(fd), "inotify"), room: limit / 2} // the account's other programs share that limit
	for _, r := range roots {
		if err := w.addAll(ctx, r, ""); err != nil {
			w.Close()
			return nil, err
		}
	}
	return w, nil
}

// addAll watches a directory before it reads it, so that it misses none that is made meanwhile.
func (w *Watch) addAll(ctx context.Context, r *Root, dir string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := w.add(r, dir); err != nil {
		return err
	}
	var below []string
	if err := r.ReadDir(dir, func(e Entry) error {
		if name := path.Join(dir, e.Name); e.Type.IsDir() && name != ControlDir {
			below = append(below, name)
		}
		return nil
	}); err != nil {
		return err
	}
	for _, name := range below {
		// An ordinary account cannot read lost+found, and no listing does then.
		if err := w.addAll(ctx, r, name); err != nil && !(name == "lost+found" && errors.Is(err, unix.EACCES)) {
			return err
		}
	}
	return nil
}

func (w *Watch) add(r *Root, dir string) error {
	if w.room == 0 {
		return errors.New("too many directories to watch")
	}
	w.room--
	checked, err := check(OpOpen, dir)
	if err != nil {
		return err
	}
	fd, err := r.openat(checked, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var st unix.Statfs_t
	if unix.Fstatfs(fd, &st) != nil || !slices.Contains(changedOnlyHere, uint32(st.Type)) {
		return errors.New("the kernel may not see every change of this file system")
	}
	_, err = unix.InotifyAddWatch(int(w.events.Fd()), fmt.Sprint("/proc/self/fd/", fd), changes)
	return err
}

// Changed reports that something may have changed since the watch began. Unmounting counts.
func (w *Watch) Changed() bool {
	waiting, err := unix.IoctlGetInt(int(w.events.Fd()), unix.TIOCINQ)
	return waiting != 0 || err != nil
}

// Close ends the watch.
func (w *Watch) Close() { _ = w.events.Close() }
