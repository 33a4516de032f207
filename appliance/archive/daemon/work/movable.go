package work

import (
	"fmt"
	"io/fs"
	"path"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// asListed refuses a file that was written to after the walk which proved the content's revision. Its entry would describe
// the new version, which no copy has, and PURGE would remove it.
func asListed(f *pb.FileEntry, name string, st beneath.Stat) error {
	if f.GetMtime() == nil || st.Mtime().Equal(f.GetMtime().AsTime()) && (!st.Mode.IsRegular() || uint64(st.Size) == f.GetDiskBytes()) {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, name+" has changed since the preview; nothing was evicted", "path", name)
}

// movable refuses files that cannot be renamed into the trash. After the commit record they would leave the content in two halves.
func (w *Worker) movable(job *daemon.Job, r *beneath.Root, saveDir string, files []daemon.JournalEntry) error {
	above := layout.TrashDir(job.ID.String())
	trash, err := r.Lstat(above)
	for beneath.IsNotFound(err) && above != "." {
		above = path.Dir(above)
		trash, err = r.Lstat(above)
	}
	if err == nil {
		err = writable(r, above)
	}
	if err != nil {
		return err
	}
	dirs := map[string]beneath.Stat{}
	for _, f := range files {
		dir := path.Dir(f.Name)
		if _, seen := dirs[dir]; !seen {
			if dirs[dir], err = w.mayLeave(r, dir, trash.Dev, dir != "." && len(dir) > len(saveDir)); err != nil {
				return err
			}
		}
		if dirs[dir].Special&fs.ModeSticky == 0 || w.owns(dirs[dir]) {
			continue
		}
		if st, err := r.Lstat(f.Name); err != nil {
			return err
		} else if !w.owns(st) {
			return failure(pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED, fmt.Sprintf("%s belongs to user %d, and its directory has the "+
				"sticky bit; nothing was evicted. Remove that bit, and evict again", f.Name, st.UID), "path", f.Name)
		}
	}
	return nil
}

// mayLeave describes a directory from which names can go to a trash on that device. own: it is part of the content, so RELEASE
// unlocks it.
func (w *Worker) mayLeave(r *beneath.Root, dir string, device uint64, own bool) (beneath.Stat, error) {
	st, err := r.Lstat(dir)
	switch {
	case err != nil:
		return st, err
	case st.Dev != device:
		return st, failure(pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, dir+" is on another file system than the trash of its content root; "+
			"nothing was evicted. Make that file system a content root of its own", "path", dir)
	case own && st.Mode&usable != usable && w.owns(st):
		return st, nil
	}
	return st, writable(r, dir)
}

func writable(r *beneath.Root, dir string) error {
	err := r.MayWrite(dir)
	if beneath.CodeOf(err) == beneath.PermissionDenied {
		return failure(pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED, fmt.Sprintf("the daemon may not write to %s; nothing was evicted. Let "+
			"it write there, and evict again", r.Path(dir)), "path", dir)
	}
	return err
}
