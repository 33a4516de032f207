package work

import (
	"context"
	"fmt"
	"io/fs"
	"path"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
)

// A pool of disks such as mergerfs is one file system that refuses to rename a file into a directory which its disk lacks. The file
// is then copied to a temporary name in that directory, where a rename always works.

// moveTemp is the temporary name of a file on its way to name, into the trash or out of it.
func moveTemp(job *daemon.Job, name string) string {
	return path.Join(path.Dir(name), disk.TempPrefix+job.ID.String())
}

// publishTemp is the temporary name of a file on its way from the work area to the name of its entry.
func publishTemp(job *daemon.Job, e daemon.JournalEntry) string {
	return fmt.Sprintf("%s-%d", moveTemp(job, e.Name), e.Index)
}

// dropTemp removes a temporary name, if it is there. It holds the job's ID, so it is nobody else's.
func dropTemp(r *beneath.Root, name string) error {
	if _, there, err := reached(r, name); err != nil || !there {
		return err
	}
	return r.Unlink(name)
}

// duplicate copies a file or symbolic link to a temporary name, with its attributes.
func (w *Worker) duplicate(ctx context.Context, r *beneath.Root, from, temp string) error {
	st, err := r.Lstat(from)
	if err != nil {
		return err
	}
	dress := func() error { return dressLike(r, from, st, temp) }
	if !isLink(st) {
		_, err := copyfile.Copy(ctx, r, from, r, temp, copyfile.Options{Limit: w.o.Write, Dress: dress})
		return err
	}
	text, err := r.Readlink(from)
	if err == nil {
		err = r.Symlink(text, temp)
	}
	if err != nil {
		return err
	}
	return dress()
}

// copyTo makes a copy appear whole under a name, unless that exists.
func (w *Worker) copyTo(ctx context.Context, job *daemon.Job, r *beneath.Root, from, to string) error {
	temp := moveTemp(job, to)
	if err := dropTemp(r, temp); err != nil {
		return err
	}
	_, there, err := found(r, to)
	if err != nil || there {
		return err
	}
	if err = w.duplicate(ctx, r, from, temp); err == nil {
		err = r.RenameNoReplace(temp, r, to)
	}
	if err != nil {
		return afterwards(err, dropTemp(r, temp))
	}
	return nil
}

// move takes a file into the trash or out of it, and replaces nothing. It finishes a move that a crash left with both names.
func (w *Worker) move(ctx context.Context, job *daemon.Job, r *beneath.Root, from, to string) error {
	refusal := r.RenameNoReplace(from, r, to)
	if !isTaken(refusal) && !beneath.IsCrossDevice(refusal) {
		return refusal
	}
	if err := w.copyTo(ctx, job, r, from, to); err != nil {
		return err
	}
	if _, err := r.SyncDir(path.Dir(to)); err != nil {
		return err
	}
	switch same, err := w.twins(ctx, r, from, to); {
	case err != nil:
		return err
	case !same:
		return &beneath.Error{Code: beneath.PathConflict, Op: beneath.OpRename, From: from, Path: to, Err: fs.ErrExist}
	}
	return r.Unlink(from)
}

// twins reports whether nothing is lost if from is removed and to stays: they are one file, or have the same time and bytes.
func (w *Worker) twins(ctx context.Context, r *beneath.Root, from, to string) (bool, error) {
	a, err := r.Lstat(from)
	if err != nil {
		return false, err
	}
	b, err := r.Lstat(to)
	if err != nil || a.SameFile(b) {
		return err == nil, err
	}
	if a.Size != b.Size || a.MtimeNS != b.MtimeNS {
		return false, nil
	}
	c := checker{w: w}
	want, err := c.digestOnDisk(ctx, r, to, b)
	if err != nil || want == "" {
		return false, err
	}
	got, err := c.digest(ctx, r, from, a) // last, because it also finds a write to from since a was taken
	return err == nil && got == want, err
}

// publishFile moves a built file to its final name. Its entry has the file that is about to appear there before it does.
func (m *build) publishFile(ctx context.Context, f *target) error {
	var err error
	if !f.deferred {
		err = m.to.RenameNoReplace(f.built, m.to, f.final)
	}
	if f.deferred || beneath.IsCrossDevice(err) {
		err = m.publishCopy(ctx, f)
	}
	if err != nil {
		return err
	}
	// The rename has changed the ctime, and on FUSE perhaps the inode number. Without the new ones, a rollback reads the file.
	if st, err := m.to.Lstat(f.final); err == nil && movedTo(f.entry, st) {
		f.entry = identify(f.entry, st)
	}
	return nil
}

// publishCopy leaves the built file in the work area, from where a rollback returns it to the job directory.
func (m *build) publishCopy(ctx context.Context, f *target) error {
	temp := publishTemp(m.job, f.entry)
	origin := m.origins[f.file.GetLinkGroup()]
	from := f.built
	if f.deferred {
		from = f.twin
	}
	linked := f.deferred && m.to.Link(from, m.to, temp) == nil || origin != nil && origin.done && m.to.Link(origin.final, m.to, temp) == nil
	if !linked {
		if err := m.w.duplicate(ctx, m.to, from, temp); err != nil {
			return err
		}
		if f.entry.Method != symlinked {
			f.entry.Method = pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE
		}
	}
	st, err := m.to.Lstat(temp)
	if err != nil {
		return err
	}
	f.entry = identify(f.entry, st)
	if err := m.job.Journal.Put(ctx, f.entry); err != nil {
		return err
	}
	return m.to.RenameNoReplace(temp, m.to, f.final)
}

// movedTo is same for a file that has got another name since its entry was made.
func movedTo(e daemon.JournalEntry, st beneath.Stat) bool {
	return same(e, st) || st.FUSE && e.Inode != 0 && e.Device == st.Dev && e.Size == uint64(st.Size) && e.MtimeNs == st.MtimeNS
}

// afterCrash brings the entry of a built file up to date, whose publishing may have been cut short, and removes its temporary
// name. Where the inode number does not tell, the file at the final name is the job's if it has the size and time of the entry
// and the built one is gone or linked to it: nobody else uses the names that it had.
func afterCrash(job *daemon.Job, r *beneath.Root, e daemon.JournalEntry) (daemon.JournalEntry, error) {
	if e.State != daemon.Built {
		return e, nil
	}
	final, there, err := reached(r, e.Name)
	if err != nil {
		return e, err
	}
	temp, renumbered := publishTemp(job, e), there && !same(e, final) && movedTo(e, final)
	for _, name := range []string{e.TempName, temp} {
		if !renumbered {
			break
		}
		st, there, err := found(r, name)
		if err != nil {
			return e, err
		}
		renumbered = !there || !sameInode(e, st) || st.Linked(final)
	}
	if renumbered {
		e = identify(e, final)
		e.CtimeNs = 0 // a rollback reads the file
	}
	return e, dropTemp(r, temp)
}
