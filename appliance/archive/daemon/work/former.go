package work

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/xattr"
)

// formerStep is the step under which any job journals the attributes that it may have to give back to a name.
const formerStep = pb.JobStep_JOB_STEP_RESTORE

// usable are the bits that a daemon which is not root needs to add names to its directory, or to take some away.
const usable fs.FileMode = 0o700

// former are the mode, owner, time and extended attributes that a name had before the job changed or removed it.
type former struct {
	dir      bool
	mode     fs.FileMode
	uid, gid int        // below zero: not known
	mtime    *time.Time // nil: it is not given back
	xattrs   xattr.Set  // nil: they are not given back
}

func formerOf(st beneath.Stat) former {
	mtime := st.Mtime()
	return former{st.Mode.IsDir(), modeOf(st), int(st.UID), int(st.GID), &mtime, nil}
}

// formerAt is formerOf with the extended attributes.
func formerAt(r *beneath.Root, name string, st beneath.Stat) (former, error) {
	f := formerOf(st)
	if isLink(st) {
		return f, nil
	}
	set, err := r.Xattrs(name)
	f.xattrs = xattr.Set{}
	maps.Copy(f.xattrs, set)
	return f, err
}

// detail is the form in the journal. The time is part of it because an entry's own holds only the years 1678 to 2262.
func (f former) detail() []byte {
	kind := "file"
	if f.dir {
		kind = "dir"
	}
	b := fmt.Appendf(nil, "%s %o %d %d", kind, uint32(f.mode), f.uid, f.gid)
	if f.mtime != nil {
		b = fmt.Appendf(b, " %d %d", f.mtime.Unix(), f.mtime.Nanosecond())
	}
	if f.xattrs != nil {
		b = append(append(b, '\n'), f.xattrs.Encode()...)
	}
	return b
}

// formerIn reads an entry, and reports whether it tells of attributes.
func formerIn(e daemon.JournalEntry) (f former, ok bool) {
	var kind string
	sec, nsec := int64(0), e.MtimeNs // earlier versions wrote no other time
	line, encoded, found := bytes.Cut(e.Detail, []byte("\n"))
	if found {
		f.xattrs, _ = xattr.Decode(encoded)
	}
	n, _ := fmt.Sscanf(string(line), "%s %o %d %d %d %d", &kind, &f.mode, &f.uid, &f.gid, &sec, &nsec)
	if n == 6 || nsec != 0 {
		mtime := time.Unix(sec, nsec)
		f.mtime = &mtime
	}
	f.dir = kind == "dir"
	return f, n >= 4
}

// giveTo sets what differs from st.
func (f former) giveTo(r *beneath.Root, name string, st beneath.Stat) error {
	chown := f.uid >= 0 && (int(st.UID) != f.uid || int(st.GID) != f.gid)
	if chown {
		err := r.Chown(name, f.uid, f.gid)
		if beneath.CannotKeep(err) {
			if !f.dir {
				f.mode &^= fs.ModeSetuid | fs.ModeSetgid // they were meant for another owner
			}
			err = r.Chown(name, -1, f.gid)
		}
		if unlessRefused(err) != nil {
			return err
		}
	}
	if f.uid < 0 {
		f.mode |= st.Special // what it has inherited stays
	}
	if err := f.giveAccessTo(r, name, st, chown); err != nil {
		return err
	}
	if f.mtime == nil || f.mtime.Equal(st.Mtime()) {
		return nil
	}
	return unlessRefused(r.SetTime(name, *f.mtime))
}

// giveAccessTo sets the mode and the extended attributes. A chown has cleared the set-ID bits of a file.
func (f former) giveAccessTo(r *beneath.Root, name string, st beneath.Stat, chowned bool) error {
	if isLink(st) {
		return nil
	}
	if f.xattrs != nil {
		if have, err := r.Xattrs(name); err != nil {
			return err
		} else if !have.Meets(f.xattrs) {
			return setAccess(r, name, f.mode, f.xattrs)
		}
	}
	if chowned && !f.dir || modeOf(st) != f.mode {
		return unlessRefused(r.Chmod(name, f.mode))
	}
	return nil
}

// dressLike gives a copy the attributes of its original, which st describes.
func dressLike(r *beneath.Root, original string, st beneath.Stat, name string) error {
	was, err := formerAt(r, original, st)
	if err != nil {
		return err
	}
	now, err := r.Lstat(name)
	if err != nil {
		return err
	}
	return was.giveTo(r, name, now)
}

// unlessRefused drops the error of a file system or an account that cannot set a mode, an owner or a time: that is no reason to
// leave content in the trash.
func unlessRefused(err error) error {
	if beneath.CannotKeep(err) {
		return nil
	}
	return err
}

// described is the entry that keeps the attributes of a name.
func described(step pb.JobStep, r *beneath.Root, rootID, name string, st beneath.Stat) (daemon.JournalEntry, error) {
	was, err := formerAt(r, name, st)
	return identify(daemon.JournalEntry{Step: step, Index: thing, RootID: rootID, Name: name, State: daemon.Intent, Detail: was.detail()}, st), err
}

// formers lists the entries of a step about the attributes of directories; each comes before what is below it.
func formers(ctx context.Context, job *daemon.Job, step pb.JobStep) ([]daemon.JournalEntry, error) {
	return journaled(ctx, job, func(e daemon.JournalEntry) bool {
		if e.Index != thing || e.State == daemon.RolledBack {
			return false
		}
		f, ok := formerIn(e)
		return ok && f.dir
	}, step)
}

// visit calls fn for the entries whose names still have their inodes. An entry without an inode is about a directory that is
// made anew, and means any of that name.
func (w *Worker) visit(list []daemon.JournalEntry, fn func(*beneath.Root, daemon.JournalEntry, former, beneath.Stat) error) (err error) {
	var r *beneath.Root
	for i, e := range list {
		if i == 0 || e.RootID != list[i-1].RootID {
			if r, err = w.root(e.RootID, "content root"); err != nil {
				return err
			}
		}
		was, _ := formerIn(e)
		st, there, err := reached(r, e.Name)
		if there && was.dir == st.Mode.IsDir() && (e.Inode == 0 || e.Inode == st.Ino) {
			err = fn(r, e, was, st)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unlock journals the attributes of those of the directories that exist, and makes the read-only ones writable until relock.
func (w *Worker) unlock(ctx context.Context, job *daemon.Job, r *beneath.Root, rootID string, dirs []string) error {
	known, err := load(ctx, job, formerStep)
	if err != nil {
		return err
	}
	var all, fresh []daemon.JournalEntry
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
		if dir == "" || dir == "." {
			continue
		}
		st, there, err := reached(r, dir)
		if err != nil {
			return err
		}
		if !there || !st.Mode.IsDir() {
			continue
		}
		e := known[dir]
		if e.State != daemon.Intent || e.Inode != 0 && e.Inode != st.Ino {
			if e, err = described(formerStep, r, rootID, dir, st); err != nil {
				return err
			}
			fresh = append(fresh, e)
		}
		all = append(all, e)
	}
	if err := putAll(ctx, job, fresh); err != nil {
		return err
	}
	return w.visit(all, unlockDir)
}

// relock makes the directories read-only again that unlock found so.
func (w *Worker) relock(ctx context.Context, job *daemon.Job) error {
	dirs, err := formers(ctx, job, formerStep)
	if err != nil {
		return err
	}
	return w.visit(dirs, relockDir)
}

// unlockDir leaves the directory of another user as it is: if that is in the way, the rename says so.
func unlockDir(r *beneath.Root, e daemon.JournalEntry, _ former, st beneath.Stat) error {
	if st.Mode&usable == usable {
		return nil
	}
	return unlessRefused(r.Chmod(e.Name, modeOf(st)|usable))
}

func relockDir(r *beneath.Root, e daemon.JournalEntry, was former, st beneath.Stat) error {
	if !was.unlocked(st) {
		return nil
	}
	return unlessRefused(r.Chmod(e.Name, was.mode))
}

// unlocked reports whether a directory has the mode that unlockDir gave it.
func (f former) unlocked(st beneath.Stat) bool {
	return f.mode&usable != usable && st.Mode.Perm() == f.mode.Perm()|usable
}

// revertOne gives a directory its former attributes.
func revertOne(r *beneath.Root, e daemon.JournalEntry, was former, st beneath.Stat) error {
	return was.giveTo(r, e.Name, st)
}

// revert gives the directories their former attributes, and ends their entries.
func (w *Worker) revert(ctx context.Context, job *daemon.Job) error {
	list, err := formers(ctx, job, formerStep)
	if err != nil {
		return err
	}
	slices.Reverse(list)
	if err := w.visit(list, revertOne); err != nil {
		return err
	}
	for i := range list {
		list[i].State = daemon.RolledBack
	}
	return putAll(ctx, job, list)
}
