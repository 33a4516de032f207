package work

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
)

// inPlace is a corrupt file whose inode is repaired too, because hard links or another torrent still use it. The names on disk
// show how far that is, so any call can go on after a crash:
//
//	old.TempName  saved   old.Name
//	inode         -       new file  not begun
//	inode         backup  new file  being overwritten
//	-             backup  inode     repaired
//	backup        -       inode     done
//
// A pinned inode is under its pinName until it is done, and its backup is in the trash from the start.
type inPlace struct {
	w      *Worker
	job    *daemon.Job
	root   *beneath.Root
	old    daemon.JournalEntry // the corrupt file as it was moved to the trash
	good   daemon.JournalEntry // the file that VERIFY has proven
	saved  string
	pinned bool
	proven beneath.Stat // of the inode, if this call has repaired it
}

// repairInPlace runs after the commit record: until then a repair must be able to roll back, and its bytes are not proven.
func (w *Worker) repairInPlace(ctx context.Context, t *daemon.Task) error {
	job := t.Job
	if refreshOf(job).GetInPlace() == nil {
		return nil
	}
	files, err := w.inPlaceFiles(ctx, job)
	if err != nil || len(files) == 0 {
		return err
	}
	tree, err := w.treeOf(ctx, t, refreshOf(job).GetResourceId())
	if err != nil {
		return err
	}
	var dirs []string
	// All backups come first, because two of the files may be one inode.
	for _, f := range files {
		if err := f.backUp(ctx, len(tree.Header.GetSharedWith()) > 0); err != nil {
			return f.explain(ctx, err)
		}
		dirs = append(dirs, path.Dir(f.old.Name))
	}
	if err := w.unlock(ctx, job, files[0].root, files[0].old.RootID, dirs); err != nil {
		return err
	}
	for _, f := range files {
		if err := f.finish(ctx); err != nil {
			return afterwards(f.explain(ctx, err), w.relock(ctx, job))
		}
	}
	if err := w.relock(ctx, job); err != nil || w.o.Readings == nil {
		return err
	}
	// Without this the copy would count as touched, and be read once more.
	read := map[string]beneath.Stat{}
	for _, f := range files {
		if st, err := f.root.Lstat(f.old.Name); err == nil && st.Unchanged(f.proven) && int(f.old.Index) < tree.Files.Len() {
			read[tree.Files.Entry(int(f.old.Index)).GetPath()] = st
		}
	}
	return w.o.Readings.Verified(ctx, tree, read)
}

func (w *Worker) inPlaceFiles(ctx context.Context, job *daemon.Job) (files []*inPlace, err error) {
	chosen := indices(refreshOf(job).GetInPlace())
	root, _, err := w.contentRoot(job)
	if err != nil {
		return nil, err
	}
	published, err := load(ctx, job, pb.JobStep_JOB_STEP_MATERIALIZE)
	if err != nil {
		return nil, err
	}
	retired, err := recorded(ctx, job)
	for _, e := range retired {
		if chosen.Contains(uint32(e.Index)) {
			good := published[e.Name]
			saved := path.Join(path.Dir(layout.RefreshMark(job.ID.String())), fmt.Sprint("saved-", e.Index))
			pinned, err := findPin(ctx, job, root, e)
			if err != nil {
				return nil, err
			}
			if pinned {
				saved, e.TempName = e.TempName, pinName(job, e)
			}
			files = append(files, &inPlace{w: w, job: job, root: root, old: e, good: good, saved: saved, pinned: pinned})
		}
	}
	return files, err
}

func editedDuringRepair(name string) error {
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, name+" was written to during the repair")
}

// explain holds the job for what another attempt would not change, and says how to go on without the links.
func (f *inPlace) explain(ctx context.Context, err error) error {
	d := detailOf(err)
	if ended(ctx, err) || d == nil || archive.Retryable(d.GetCode()) {
		return err
	}
	old := f.root.Path(f.old.TempName)
	return held(d.GetCode(), fmt.Sprintf("the hard links of %s are not repaired: %s. They are the other names of %s (`find DIR -samefile` lists them); "+
		"to leave them as they are, move that file elsewhere and resume the job", f.old.Name, d.GetMessage(), old), "path", f.old.Name)
}

// backUp saves the corrupt bytes if something else uses the inode. shared tells that another torrent may have it open.
func (f *inPlace) backUp(ctx context.Context, shared bool) error {
	if _, begun, err := found(f.root, f.saved); err != nil || begun {
		return err
	}
	st, there, err := found(f.root, f.old.TempName)
	if err != nil || !there || st.Nlink == 1 && !(shared && st.Ino == f.old.Inode) {
		return err
	}
	partial := f.saved + ".partial"
	if err := f.root.Unlink(partial); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	methods := []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_REFLINK, pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}
	if _, err := copyfile.Place(ctx, f.root, f.old.TempName, f.root, partial, methods, copyfile.Options{Limit: f.w.o.Write, SkipDigest: true,
		Check: func(st beneath.Stat) error {
			if uint64(st.Size) != f.old.Size || st.MtimeNS != f.old.MtimeNs {
				return editedDuringRepair("a link")
			}
			return nil
		}}); err != nil {
		return err
	}
	return f.rename(ctx, partial, f.saved)
}

// finish repairs the inode, gives it its name back, and leaves the backup where old versions are expected.
func (f *inPlace) finish(ctx context.Context) error {
	if _, begun, err := found(f.root, f.saved); err != nil || !begun {
		return err
	}
	_, inTrash, err := found(f.root, f.old.TempName)
	if err == nil && (inTrash || f.pinned) {
		err = f.repair(ctx)
	}
	if err != nil || f.pinned {
		return err
	}
	return f.rename(ctx, f.saved, f.old.TempName)
}

func (f *inPlace) repair(ctx context.Context) error {
	c := checker{w: f.w}
	good, err := f.root.Lstat(f.old.Name)
	if err != nil {
		return err
	}
	if unchanged, err := c.unchanged(ctx, f.root, f.old.Name, f.good, good); err != nil || !unchanged {
		return cmp.Or(err, editedDuringRepair(f.old.Name))
	}
	if err := f.overwrite(ctx, good); err != nil {
		return err
	}
	st, err := f.root.Lstat(f.old.TempName)
	if err != nil {
		return err
	}
	if digest, err := c.digestOnDisk(ctx, f.root, f.old.TempName, st); err != nil || digest != f.good.SHA256 {
		return cmp.Or(err, editedDuringRepair("a link"))
	}
	if now, err := f.root.Lstat(f.old.Name); err != nil || hashcache.KeyOf(now) != hashcache.KeyOf(good) {
		return cmp.Or(err, editedDuringRepair(f.old.Name))
	}
	if f.pinned {
		if err := notePin(ctx, f.job, f.old, daemon.Removed); err != nil {
			return err
		}
	}
	if err := f.rename(ctx, f.old.TempName, f.old.Name); err != nil {
		return err
	}
	f.proven = st
	// The backend reads the file next, and trusts no reading that begins within the clock tick of the rename.
	if st, err = f.root.Lstat(f.old.Name); err == nil {
		_, err = disk.WaitForAge(ctx, f.w.o.Clock, 1, func(int) hashcache.Key { return hashcache.KeyOf(st) })
	}
	return err
}

// overwrite writes the blocks that differ. After a crash the mtime cannot tell an edit from this job's writes, but the bytes can:
// each is the saved one or the good one.
func (f *inPlace) overwrite(ctx context.Context, good beneath.Stat) (err error) {
	inode, err := f.root.OpenWrite(f.old.TempName)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, inode.Close()) }()
	if st, err := inode.Stat(); err != nil || st.Size != good.Size {
		return cmp.Or(err, editedDuringRepair("a link"))
	}
	from, err := f.root.Open(f.old.Name)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	saved, err := f.root.Open(f.saved)
	if err != nil {
		return err
	}
	defer func() { _ = saved.Close() }()
	const block = 64 << 10
	buf := make([]byte, 3*block)
	for off := int64(0); off < good.Size; off += block {
		n := min(block, good.Size-off)
		have, want, was := buf[:n], buf[block:][:n], buf[2*block:][:n]
		if err := cmp.Or(ctx.Err(), f.w.o.Read.Wait(ctx, int(n)), readAt(inode, have, off), readAt(from, want, off)); err != nil {
			return err
		}
		if bytes.Equal(have, want) {
			continue
		}
		if err := readAt(saved, was, off); err != nil {
			return err
		}
		for i, b := range have {
			if b != want[i] && b != was[i] {
				return editedDuringRepair("a link")
			}
		}
		if _, err := inode.WriteAt(want, off); err != nil {
			return err
		}
	}
	// The revision that VERIFY reported includes the mtime.
	if err := inode.SetMtime(good.Mtime()); err != nil {
		return err
	}
	return inode.Sync()
}

func readAt(f *beneath.File, p []byte, off int64) error {
	_, err := f.ReadAt(p, off)
	return err
}

func (f *inPlace) rename(ctx context.Context, from, to string) error {
	if err := f.root.Replace(from, to); err != nil {
		return err
	}
	return f.root.SyncChanges(ctx)
}
