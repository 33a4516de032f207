package work

import (
	"cmp"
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
