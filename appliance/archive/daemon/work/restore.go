package work

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/wire/valid"
)

// restore puts released content back. It goes by what lies in the job's trash and not by the journal, which may have been
// lost with the database. It only renames, and never over another name.
func (w *Worker) restore(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	resource := t.Job.Definition.GetSource().GetResourceId()
	if inGroup(t.Job) {
		unlock, err := w.groups.Lock(ctx, lockMembers)
		if err != nil {
			return nil, err
		}
		defer unlock()
	}
	journal, err := load(ctx, t.Job, pb.JobStep_JOB_STEP_RELEASE)
	if err != nil {
		return nil, err
	}
	bins, err := w.trashOf(ctx, t.Job, resource)
	if err != nil {
		return nil, err
	}
	for _, b := range bins {
		if err := w.putBack(ctx, t, b, journal); err != nil {
			return nil, err
		}
	}
	// Before the entry: a client that is given the torrent would download what is missing.
	e, changed, err := w.allBack(ctx, t.Job)
	if err != nil {
		return nil, err
	}
	warning, err := w.resume(ctx, t.Job, changed, t.Execute.GetRestore().GetCopySeeds())
	if err != nil {
		return nil, err
	}
	for _, b := range bins {
		if err := b.remove(); err != nil {
			return nil, err
		}
	}
	if e == nil {
		e, err = w.readBack(ctx, t)
	} else if len(changed) == 0 { // the files need no reading; this only asks whether the entry is back
		if _, err = w.o.Backend.ContentTree(ctx, resource, backend.TreeOptions{CachedOnly: true}); backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_NOT_FOUND {
			err = nil
		}
	}
	if err != nil && backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		err = failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "all that was in the trash is back, but the content or its torrent file is missing")
	}
	if err == nil {
		e.Warning = archive.Clip(warning, valid.MaxDetailValue)
	}
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Restore{Restore: e}}, err
}

// resume gives the restored content back to its backend, in the state that it had. A torrent with edited files is not given
// back: a client would download the originals over them.
func (w *Worker) resume(ctx context.Context, job *daemon.Job, changed []string, copySeeds bool) (warning string, err error) {
	if len(changed) > 0 {
		warning = fmt.Sprintf("%s is back with its changes%s, which the copy lacks", changed[0], othersToo(len(changed)))
		if !isFolder(job) {
			return warning + "; the torrent was not added again, because a client would overwrite them. Its torrent file stays in " +
				w.trashPaths(job), nil
		}
	}
	lost, err := w.restoreEntry(ctx, job, copySeeds)
	if err != nil {
		return "", err
	}
	w.o.Reached("restore: entry")
	if stopped, err := w.staysStopped(ctx, job, copySeeds); err != nil || stopped {
		if lost != "" {
			lost = "; " + lost
		}
		return stoppedWarning + lost, err
	}
	if err := owe(ctx, job, true); err != nil {
		return "", err
	}
	return cmp.Or(warning, lost), w.wake(ctx, job)
}

// warningEntry is the name of the journal entry that has in Detail what the backend has not taken back: it says so only once.
const warningEntry = ".warning"

func (w *Worker) restoreEntry(ctx context.Context, job *daemon.Job, copySeeds bool) (warning string, err error) {
	if warning, err = w.o.Backend.RestoreEntry(ctx, job.Definition.GetSource().GetResourceId(), job.ID.String(), copySeeds); err != nil {
		return "", err
	}
	const step = pb.JobStep_JOB_STEP_COMMIT // of which an eviction has no other entries
	if warning != "" {
		return warning, job.Journal.Put(ctx, daemon.JournalEntry{Step: step, Index: thing, Name: warningEntry, State: daemon.Published, Detail: []byte(warning)})
	}
	e, _, err := job.Journal.Get(ctx, step, thing, warningEntry)
	return string(e.Detail), err
}

// bin is the trash of a job below one content root. Names in it are those that things had below the root.
type bin struct {
	w      *Worker
	job    *daemon.Job
	root   *beneath.Root
	rootID string
	dir    string
	dirs   []string // "." first, and each before what is in it
	files  []string
}

// trashOf lists the content in a job's trash. It fails when the place of any of it is taken, before anything has moved.
func (w *Worker) trashOf(ctx context.Context, job *daemon.Job, resource string) ([]*bin, error) {
	own, err := w.o.Backend.TrashedEntry(ctx, resource, job.ID.String())
	if err != nil {
		return nil, err
	}
	var bins []*bin
	for _, id := range w.o.Roots.ContentRoots() {
		root, err := w.root(id, "content root of the trash")
		if err != nil {
			return nil, err
		}
		b := &bin{w: w, job: job, root: root, rootID: id, dir: layout.TrashDir(job.ID.String()), dirs: []string{"."}}
		if _, there, err := found(root, b.dir); err != nil {
			return nil, err
		} else if !there {
			continue
		}
		if err := b.list(ctx, func(name string) bool { return slices.Contains(own, backend.Trashed{RootID: id, Name: name}) }); err != nil {
			return nil, err
		}
		bins = append(bins, b)
	}
	return bins, nil
}

func (b *bin) list(ctx context.Context, skip func(name string) bool) error {
	return walkTrash(ctx, b.root, b.dir, func(name string, dir bool) error {
		switch {
		case skip(path.Join(b.dir, name)):
			return nil
		case name == moveTemp(b.job, name):
			return b.root.Unlink(path.Join(b.dir, name))
		case dir:
			b.dirs = append(b.dirs, name)
		default:
			b.files = append(b.files, name)
		}
		return b.free(ctx, name)
	})
}

// free accepts at the place of a name nothing, a directory for a directory, or the file's twin, as a crash in the middle
// of a move leaves it. Anything else there is PATH_CONFLICT.
func (b *bin) free(ctx context.Context, name string) error {
	placed, there, err := found(b.root, name)
	if err != nil || !there {
		return err
	}
	trashed, err := b.root.Lstat(path.Join(b.dir, name))
	if err != nil {
		return err
	}
	if placed.Mode.IsDir() && trashed.Mode.IsDir() {
		return nil
	}
	if same, err := b.w.twins(ctx, b.root, path.Join(b.dir, name), name); err != nil || same {
		return err
	}
	return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("something else has the name %s now, and it is not replaced; "+
		"move it away and restore again", name), "path", name)
}

func (w *Worker) putBack(ctx context.Context, t *daemon.Task, b *bin, journal entries) error {
	if err := w.remakeDirs(ctx, t.Job, b, journal); err != nil {
		return err
	}
	var size uint64
	for _, name := range b.files {
		size += journal[name].Size
	}
	meter := newMeter(t, len(b.files), size, 0)
	for _, name := range b.files {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.move(ctx, t.Job, b.root, path.Join(b.dir, name), name); err != nil {
			return err
		}
		w.o.Reached("restore: effect")
		meter.file(journal[name].Size, 0)
	}
	if err := w.revert(ctx, t.Job); err != nil {
		return err
	}
	return b.root.SyncChanges(ctx)
}

// remove removes the directories of the trash that are empty now.
func (b *bin) remove() error {
	dirs := make(map[string]bool, len(b.dirs))
	for _, dir := range b.dirs {
		dirs[path.Join(b.dir, dir)] = true
	}
	return removeEmpty(b.root, dirs)
}

// remakeDirs makes the missing directories and unlocks the others. What each is to look like in the end is journaled first, for
// after a crash one that was made here looks like one that stayed.
func (w *Worker) remakeDirs(ctx context.Context, job *daemon.Job, b *bin, released entries) error {
	begun, err := load(ctx, job, formerStep)
	if err != nil {
		return err
	}
	dirs := slices.Clone(b.dirs[1:])
	for name, e := range released { // a RELEASE that was cut short has unlocked more than its trash shows
		if was, ok := formerIn(e); ok && e.RootID == b.rootID && was.mode&usable != usable {
			for ; name != "."; name = path.Dir(name) {
				dirs = append(dirs, name)
			}
		}
	}
	slices.Sort(dirs)
	var list []daemon.JournalEntry
	for _, dir := range slices.Compact(dirs) {
		e := begun[dir]
		if e.State != daemon.Intent {
			want, err := w.restoredDir(job, b, dir, released[dir])
			if err != nil {
				return err
			}
			e = daemon.JournalEntry{Step: formerStep, Index: thing, RootID: b.rootID, Name: dir, State: daemon.Intent, Detail: want.detail()}
		}
		list = append(list, e)
	}
	if err := putAll(ctx, job, list); err != nil {
		return err
	}
	if err := w.visit(list, unlockDir); err != nil {
		return err
	}
	for _, e := range list {
		want, _ := formerIn(e)
		if err := b.root.Mkdir(e.Name, want.xattrs.Narrow(want.mode)|usable); err != nil && !isTaken(err) {
			return err
		}
	}
	return nil
}

// restoredDir tells the attributes that a directory has after RESTORE. One that stayed keeps its own, and gets its time back if
// nobody has used it. A missing one is as the journal says, or else as its like in the trash, or else like a published one.
func (w *Worker) restoredDir(job *daemon.Job, b *bin, dir string, released daemon.JournalEntry) (former, error) {
	was, known := formerIn(released)
	st, there, err := found(b.root, dir)
	switch {
	case err != nil:
		return was, err
	case there:
		now := formerOf(st)
		now.mtime = nil
		if known && released.Inode == st.Ino {
			if released.MtimeNs == st.MtimeNS {
				now.mtime = was.mtime
			}
			if released.State == daemon.Intent && was.unlocked(st) {
				now.mode = was.mode
			}
		}
		return now, nil
	case known:
		return was, nil
	case job.Definition.GetTree() != nil:
		st, err := b.root.Lstat(path.Join(b.dir, dir))
		if err != nil {
			return was, err
		}
		return formerAt(b.root, path.Join(b.dir, dir), st)
	}
	return former{dir: true, mode: w.dirMode(), uid: -1, gid: -1}, nil
}

// allBack makes sure that every file that the journal knows to be released is in its place. changed are those that the job was
// held for: they count as they are. Without any, it has no evidence unless all are the very files, unchanged; their disk may
// have another number by now.
func (w *Worker) allBack(ctx context.Context, job *daemon.Job) (e *pb.RestoreEvidence, changed []string, err error) {
	files, err := recorded(ctx, job)
	if err != nil || len(files) == 0 {
		return nil, nil, err
	}
	root, err := w.root(files[0].RootID, "content root of the resource")
	if err != nil {
		return nil, nil, err
	}
	changed = editedFiles(files)
	files = slices.DeleteFunc(files, func(f daemon.JournalEntry) bool { return f.State == daemon.RolledBack })
	var missing []string
	var size uint64
	unchanged := len(files) > 0
	for _, f := range files {
		st, there, err := found(root, f.Name)
		if err != nil {
			return nil, nil, err
		}
		if !there || uint64(st.Size) != f.Size && string(f.Detail) != edited {
			missing = append(missing, f.Name)
		}
		if !isLink(st) {
			size += uint64(st.Size)
		}
		unchanged = unchanged && st.Ino == f.Inode && st.MtimeNS == f.MtimeNs
	}
	if len(missing) > 0 {
		return nil, nil, failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, fmt.Sprintf("all that was in the trash is back, but %d of "+
			"%d files are missing or differ in size, such as %s", len(missing), len(files), missing[0]), "path", missing[0])
	}
	if !unchanged && len(changed) == 0 {
		return nil, nil, nil
	}
	return &pb.RestoreEvidence{Files: uint32(len(files)), LogicalBytes: size}, changed, nil
}

// readBack gives the evidence where the journal cannot: the backend reads the content, which must be that of the job.
func (w *Worker) readBack(ctx context.Context, t *daemon.Task) (*pb.RestoreEvidence, error) {
	source := t.Job.Definition.GetSource()
	want := requestedSet(t.Job)
	w.takeBack(source.GetResourceId())
	tree, err := w.treeOf(ctx, t, source.GetResourceId())
	if err != nil {
		return nil, err
	}
	e := &pb.RestoreEvidence{}
	for i := range tree.Files.Len() {
		if f := tree.Files.Entry(i); want.Contains(f.GetIndex()) && f.GetCompletedBytes() == f.GetLogicalBytes() {
			e.Files++
			e.LogicalBytes += f.GetLogicalBytes()
		}
	}
	if uint64(e.Files) != want.Count() || !archive.IdentityMatch(source.GetIdentity(), tree.Header.GetResource().GetIdentity()) {
		return nil, failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "all that was in the trash is back, but the content is not what was released")
	}
	return e, nil
}
