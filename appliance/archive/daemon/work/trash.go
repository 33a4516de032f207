package work

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// trashName is where a name below a content root stands in the job's trash.
func trashName(job *daemon.Job, name string) (string, error) {
	trashed := path.Join(layout.TrashDir(job.ID.String()), name)
	if len(trashed) > maxPath {
		return "", failure(pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, fmt.Sprintf("the name of %s is too long to be moved into the trash "+
			"area; nothing was evicted", name), "path", name)
	}
	return trashed, nil
}

// dirsAbove lists the directories between the root and the names of the entries.
func dirsAbove(list []daemon.JournalEntry) map[string]bool {
	dirs := map[string]bool{}
	for _, e := range list {
		for d := path.Dir(e.Name); d != "." && !dirs[d]; d = path.Dir(d) {
			dirs[d] = true
		}
	}
	return dirs
}

// removeEmpty removes the directories that hold nothing, deepest first. One that is in use, or may not be removed, stays.
func removeEmpty(r *beneath.Root, dirs map[string]bool) error {
	for _, d := range slices.Backward(slices.Sorted(maps.Keys(dirs))) {
		switch err := r.Rmdir(d); beneath.CodeOf(err) {
		case 0, beneath.NotFound, beneath.PathConflict, beneath.PathUnsafe, beneath.Busy, beneath.PermissionDenied:
		default:
			return err
		}
	}
	return nil
}

// counted are the inodes whose bytes are in a sum already, by device and number.
type counted map[[2]uint64]bool

// once is the size of a file at the first of its names, and 0 at the others.
func (c counted) once(e daemon.JournalEntry) uint64 {
	id := [2]uint64{e.Device, e.Inode}
	if c[id] {
		return 0
	}
	c[id] = true
	return e.Size
}

// trashPaths names the job's trash directories as they are on this machine, for a message.
func (w *Worker) trashPaths(job *daemon.Job) string {
	var paths []string
	name := layout.TrashDir(job.ID.String())
	for _, id := range w.o.Roots.ContentRoots() {
		if r, err := w.root(id, "content root"); err == nil {
			if _, there, _ := found(r, name); there {
				paths = append(paths, r.Path(name))
			}
		}
	}
	return cmp.Or(strings.Join(paths, " or "), "the job's trash")
}

// walkTrash lists the content in a trash, which need not exist, each directory before what is in it.
func walkTrash(ctx context.Context, r *beneath.Root, trash string, each func(name string, dir bool) error) error {
	if _, there, err := found(r, trash); !there {
		return err
	}
	for dirs := []string{"."}; len(dirs) > 0; dirs = dirs[1:] {
		err := r.ReadDir(path.Join(trash, dirs[0]), func(e beneath.Entry) error {
			name := path.Join(dirs[0], e.Name)
			if name == beneath.ControlDir || ctx.Err() != nil {
				return ctx.Err()
			}
			if e.Type.IsDir() {
				dirs = append(dirs, name)
			}
			return each(name, e.Type.IsDir())
		})
		if err != nil {
			return err
		}
	}
	return nil
}
