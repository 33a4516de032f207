package work

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// release gives up the source copy (archive 3.2): everything is checked first, then the flag is set, then the
// torrent is forgotten without its data, and the data is renamed into the trash area of the same file system.
func (w *Worker) release(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	var files []daemon.JournalEntry
	var at backend.Location
	id := uuid.New()
	if r := t.Job.Record; r != nil {
		id = r.CommitID
		at.RootID, at.Dir, _ = strings.Cut(string(r.Action), "\n")
		var err error
		if files, err = recorded(ctx, t.Job); err != nil {
			return nil, err
		}
	} else {
		var err error
		if files, at, err = w.mayRelease(ctx, t); err != nil {
			if !ended(ctx, err) {
				err = afterwards(err, w.wake(ctx, t.Job))
			}
			return nil, err
		}
	}
	root, err := w.root(at.RootID, "content root of the resource")
	if err != nil {
		return nil, err
	}
	w.o.Reached("release: before the record")
	if err := t.Commit(ctx, daemon.CommitRecord{CommitID: id, Step: pb.JobStep_JOB_STEP_RELEASE,
		VerifyEvidenceSHA256: t.Execute.GetRelease().GetReverifyEvidenceSha256(), Action: []byte(at.RootID + "\n" + at.Dir)}); err != nil {
		return nil, err
	}
	w.o.Reached("release: after the record")
	unlock, err := w.leaveGroup(ctx, t, root, at, files)
	if err != nil {
		return nil, err
	}
	defer unlock()
	resource := t.Job.Definition.GetSource().GetResourceId()
	e := &pb.ReleaseEvidence{ReleasedResourceId: resource}
	if err := w.forget(ctx, t.Job, resource, e); err != nil {
		return nil, err
	}
	if err := w.trash(ctx, t, root, at.Dir, files, e); err != nil {
		return nil, err
	}
	if left := editedFiles(files); len(left) > 0 {
		return nil, held(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s changed during the release and stays in its place%s; the rest is "+
			"in the trash. Restore the job and copy the content again, or move that file away and resume the job", left[0], othersToo(len(left))),
			"path", left[0])
	}
	e.ReleasedAt = timestamppb.New(w.o.Clock.Now())
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Release{Release: e}}, nil
}

// recorded lists the files that a RELEASE past its record moves: the backend may have forgotten the resource already.
func recorded(ctx context.Context, job *daemon.Job) ([]daemon.JournalEntry, error) {
	return journaled(ctx, job, func(e daemon.JournalEntry) bool { return e.Index != thing }, pb.JobStep_JOB_STEP_RELEASE)
}

// mayRelease checks that the content is what was verified elsewhere and that nothing else uses it (archive 9
// rows 40 and 41). It returns what is to be moved, journaled so that it outlives the record, and where it is.
func (w *Worker) mayRelease(ctx context.Context, t *daemon.Task) (files []daemon.JournalEntry, at backend.Location, err error) {
	if err := w.noTrash(t.Job); err != nil {
		return nil, at, err
	}
	begun, err := w.begun(ctx, t)
	if err != nil {
		return nil, at, err
	}
	// First the wait for control, which may be long, then the checks, so that they are fresh when the record is written.
	if err := t.Confirmed(ctx); err != nil {
		return nil, at, err
	}
	params, def := t.Execute.GetRelease(), t.Job.Definition
	if c := params.GetTargetCommit(); c.GetCommitId() == "" || c.GetCommitId() != def.GetEviction().GetTargetCommit().GetCommitId() {
		return nil, at, failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "the release names another commit than the job's definition")
	}
	// The age of the verification is control's to judge; what can be seen here is how long this step has waited since.
	age := archive.DefaultMaxVerifyAge
	if limit := def.GetEviction().GetMaxVerifyAge(); limit != nil {
		age = limit.AsDuration()
	}
	if waited := w.o.Clock.Now().UnixNano() - begun; waited > int64(age) {
		return nil, at, failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the verification at the target expired while the release was "+
			"waiting; nothing was evicted", "expected", age.String())
	}
	resource := def.GetSource().GetResourceId()
	if err := w.quiesceToRelease(ctx, t, resource); err != nil {
		return nil, at, err
	}
	return w.proveSource(ctx, t)
}

// proveSource lists the files that are to be moved, proves that they are those that were copied, and journals them.
func (w *Worker) proveSource(ctx context.Context, t *daemon.Task) (files []daemon.JournalEntry, at backend.Location, err error) {
	tree, g, err := w.releasable(ctx, t)
	if err != nil {
		return nil, at, err
	}
	copied, read, err := w.copiedFiles(ctx, t, tree)
	if err == nil && read { // which may have taken hours
		tree, g, err = w.releasable(ctx, t)
	}
	if err != nil {
		return nil, at, err
	}
	w.o.Reached("release: listed")
	root, err := w.root(tree.Location.RootID, "content root of the resource")
	if err != nil {
		return nil, at, err
	}
	if err := xattrsAsCompared(ctx, t.Job.Definition.GetEviction(), root, tree); err != nil {
		return nil, at, err
	}
	if files, err = toRelease(t.Job, root, tree, g); err != nil {
		return nil, at, err
	}
	if err := w.asCopied(ctx, root, files, copied); err != nil {
		return nil, at, err
	}
	padding, err := w.paddingToRelease(ctx, t.Job, tree)
	if err != nil {
		return nil, at, err
	}
	files = append(files, padding...)
	g.mark(files)
	return files, tree.Location, w.intend(ctx, t.Job, root, tree, files)
}

// releasable returns the tree of the source if it is as in the preview, at rest, and used by nothing outside its group.
func (w *Worker) releasable(ctx context.Context, t *daemon.Task) (*backend.Tree, group, error) {
	def := t.Job.Definition
	tree, err := w.treeOf(ctx, t, def.GetSource().GetResourceId())
	if err != nil {
		return nil, group{}, err
	}
	if revision := t.Execute.GetRelease().GetExpectedContentRevision(); tree.Header.GetContentRevision() != revision {
		return nil, group{}, failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content has changed since the preview"+touched(tree)+"; nothing was evicted",
			"expected", revision, "found", tree.Header.GetContentRevision())
	}
	if shape := def.GetTree().GetSourceShapeRevision(); shape != "" && shape != tree.Header.GetShapeRevision() {
		return nil, group{}, failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "directories, links, modes or owners of the content have changed "+
			"since the preview; nothing was evicted", "expected", shape, "found", tree.Header.GetShapeRevision())
	}
	switch tree.Header.GetBackendState() {
	case pb.BackendState_BACKEND_STATE_CHECKING, pb.BackendState_BACKEND_STATE_MOVING, pb.BackendState_BACKEND_STATE_DOWNLOADING:
		return nil, group{}, failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "the backend is busy with the content", "state", tree.Header.GetBackendState().String())
	}
	g, err := w.groupToRelease(ctx, t.Job, tree)
	return tree, g, err
}

// intend journals the files that are to be moved, and the directories that a RESTORE would have to make again.
func (w *Worker) intend(ctx context.Context, job *daemon.Job, root *beneath.Root, tree *backend.Tree, files []daemon.JournalEntry) error {
	if err := w.notKept(job, root, tree, files); err != nil {
		return err
	}
	if err := w.movable(job, root, tree.Location.Dir, files); err != nil {
		return err
	}
	dirs, err := describeDirs(job, root, tree, files)
	if err != nil {
		return err
	}
	if err := putAll(ctx, job, dirs); err != nil {
		return err
	}
	return putAll(ctx, job, files)
}

// describeDirs makes the entries about the directories that hold the files, and about the others that are part of the job.
func describeDirs(job *daemon.Job, root *beneath.Root, tree *backend.Tree, files []daemon.JournalEntry) ([]daemon.JournalEntry, error) {
	dirs := dirsAbove(files)
	if job.Definition.GetTree().GetAllDirectories() && tree.Others != nil {
		for i := range tree.Others.Len() {
			if d := tree.Others.Entry(i); d.GetKind() == pb.FileKind_FILE_KIND_DIRECTORY {
				dirs[path.Join(tree.Location.Dir, d.GetPath())] = true
			}
		}
	}
	var out []daemon.JournalEntry
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if _, err := trashName(job, dir); err != nil {
			return nil, err
		}
		st, there, err := found(root, dir)
		if err != nil {
			return nil, err
		}
		if !there {
			continue
		}
		e, err := described(pb.JobStep_JOB_STEP_RELEASE, root, tree.Location.RootID, dir, st)
		if err != nil {
			return nil, err
		}
		out = append(out, e)
	}
	return out, nil
}

// begunEntry is the name of the journal entry that keeps when an attempt at RELEASE began: before each, control has the
// content verified anew when that was too long ago.
func begunEntry(attempt uint32) string { return fmt.Sprintf(".begun-%d", attempt) }

// begun is when this attempt at RELEASE began, in Unix ns of this machine's clock. Only the difference to later times counts.
func (w *Worker) begun(ctx context.Context, t *daemon.Task) (int64, error) {
	name := begunEntry(t.Execute.GetStepAttempt())
	e, known, err := t.Job.Journal.Get(ctx, pb.JobStep_JOB_STEP_RELEASE, thing, name)
	if err != nil || known {
		return e.MtimeNs, err
	}
	e = daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_RELEASE, Index: thing, Name: name, State: daemon.Intent, MtimeNs: w.o.Clock.Now().UnixNano()}
	return e.MtimeNs, t.Job.Journal.Put(ctx, e)
}

// toRelease lists what is to be moved. Names that the files have elsewhere, in a library for one, stay and are counted, or
// stop the step when the job does not allow them. The journal keeps the count in Detail.
func toRelease(job *daemon.Job, r *beneath.Root, tree *backend.Tree, g group) ([]daemon.JournalEntry, error) {
	want := requestedSet(job)
	inside := indices(g.message.GetLinkedInside())
	files := make([]daemon.JournalEntry, 0, min(want.Count(), uint64(tree.Files.Len())))
	var links []uint32           // of each file, all names of its inode
	moved := map[uint64]uint32{} // names of an inode that are moved
	for i := range tree.Files.Len() {
		f := tree.Files.Entry(i)
		name := tree.Files.DiskPath(i)
		if !want.Contains(f.GetIndex()) || f.GetKind() == pb.FileKind_FILE_KIND_PADDING || name == "" || neverMade(f) {
			continue
		}
		st, there, err := found(r, name)
		switch {
		case err != nil:
			return nil, err
		case !there:
			return nil, failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s is gone since the preview; nothing was evicted", name), "path", name)
		}
		if err := asListed(f, name, st); err != nil {
			return nil, err
		}
		trashed, err := trashName(job, name)
		if err != nil {
			return nil, err
		}
		if isLink(st) {
			st.Nlink = 1 // it has no bytes that a library could share
		}
		if inGroup(job) && f.GetLinkCount() == 1 {
			st.Nlink = 1 // a name that is newer than the tree is that of a member's trash
		}
		files = append(files, identify(daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_RELEASE,
			Index: int64(f.GetIndex()), RootID: tree.Location.RootID, Name: name, TempName: trashed,
			Method: pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME, State: daemon.Intent}, st))
		links = append(links, st.Nlink)
		moved[st.Ino]++
	}
	for i, f := range files {
		kept := links[i] - min(links[i], moved[f.Inode])
		if kept == 0 {
			continue
		}
		if !job.Definition.GetEviction().GetAllowLibraryLinks() && !inside.Contains(uint32(f.Index)) {
			return nil, failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, fmt.Sprintf("%s has another name outside this content, in a "+
				"library or as the copy itself on one file system, and the job does not allow library links; nothing was evicted", f.Name), "path", f.Name)
		}
		files[i].Detail = strconv.AppendUint(nil, uint64(kept), 10)
		moved[f.Inode] = links[i] // counted once
	}
	return files, nil
}

// forget has the backend forget the torrent. What it put aside of its own files is journaled, so that PURGE removes that too.
func (w *Worker) forget(ctx context.Context, job *daemon.Job, resource string, e *pb.ReleaseEvidence) error {
	if err := owe(ctx, job, false); err != nil {
		return err
	}
	list, err := w.o.Backend.RemoveEntry(ctx, resource, job.ID.String())
	if err != nil {
		return err
	}
	w.o.Reached("release: entry removed")
	var aside []daemon.JournalEntry
	for _, t := range list {
		if t.RootID == "" {
			continue // in a directory that is no root: it stays there, aside
		}
		r, err := w.root(t.RootID, "content root of the backend's files")
		if err != nil {
			return err
		}
		st, there, err := found(r, t.Name)
		if err != nil {
			return err
		}
		if !there {
			continue
		}
		aside = append(aside, identify(daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_RELEASE, Index: thing, RootID: t.RootID, Name: t.Name,
			TempName: t.Name, State: daemon.Trashed}, st))
		e.TrashEntries++
		e.TrashBytes += uint64(st.Size)
	}
	return putAll(ctx, job, aside)
}

// trash renames the files into the job's trash area, one by one, and removes the directories that this emptied.
func (w *Worker) trash(ctx context.Context, t *daemon.Task, r *beneath.Root, saveDir string, files []daemon.JournalEntry, e *pb.ReleaseEvidence) error {
	meter := newMeter(t, len(files), total(files), 0)
	all, err := formers(ctx, t.Job, pb.JobStep_JOB_STEP_RELEASE)
	if err != nil {
		return err
	}
	own := slices.DeleteFunc(slices.Clone(all), func(d daemon.JournalEntry) bool { return len(d.Name) <= len(saveDir) })
	// The trash first: RESTORE looks for unlocked directories only in a root that has one.
	if _, err := r.MkdirAll(layout.TrashDir(t.Job.ID.String()), usable); err != nil {
		return err
	}
	if err := w.visit(own, unlockDir); err != nil {
		return err
	}
	dirs, made, sizes := map[string]bool{}, map[string]bool{}, counted{}
	for _, d := range own {
		dirs[d.Name] = true
	}
	for some := range slices.Chunk(files, batch) {
		if err := ctx.Err(); err != nil {
			return err
		}
		for i := range some {
			f := &some[i]
			if err := w.trashOne(ctx, t.Job, r, f, made); err != nil {
				return err
			}
			if f.State == daemon.Trashed {
				e.TrashEntries++
				e.TrashBytes += sizes.once(*f)
				if kept, err := strconv.ParseUint(string(f.Detail), 10, 32); err == nil {
					e.SharedNamesKept += uint32(kept)
				}
				for d := path.Dir(f.Name); len(d) > len(saveDir) && d != "." && !dirs[d]; d = path.Dir(d) {
					dirs[d] = true
				}
			}
			meter.file(f.Size, 0)
		}
		w.o.Reached("release: effect")
		if err := t.Job.Journal.Put(ctx, some...); err != nil {
			return err
		}
	}
	if t.Job.Definition.GetTree() != nil {
		if err := mirrorDirs(t.Job, r, all); err != nil {
			return err
		}
	}
	if err := removeEmpty(r, dirs); err != nil {
		return err
	}
	return w.leaveDirs(ctx, t.Job, own)
}

// mirrorDirs gives the trash every directory, the empty ones too, with its attributes: they outlive the database there. Only
// read-only they are not, so that the trash can be emptied.
func mirrorDirs(job *daemon.Job, r *beneath.Root, dirs []daemon.JournalEntry) error {
	for _, d := range slices.Backward(dirs) {
		name := path.Join(layout.TrashDir(job.ID.String()), d.Name)
		st, err := r.Lstat(name)
		if beneath.IsNotFound(err) {
			if _, err = r.MkdirAll(name, usable); err == nil {
				st, err = r.Lstat(name)
			}
		}
		if err != nil {
			return err
		}
		was, _ := formerIn(d)
		was.mode |= usable
		if err := was.giveTo(r, name, st); err != nil {
			return err
		}
	}
	return nil
}

// leaveDirs relocks the directories that stay because they hold something else, and journals the time that they are left with:
// by it RESTORE tells whether anybody has used them since.
func (w *Worker) leaveDirs(ctx context.Context, job *daemon.Job, dirs []daemon.JournalEntry) error {
	var left []daemon.JournalEntry
	err := w.visit(dirs, func(r *beneath.Root, d daemon.JournalEntry, was former, st beneath.Stat) error {
		d.State, d.MtimeNs, d.Detail = daemon.Published, st.MtimeNS, was.detail()
		left = append(left, d)
		return relockDir(r, d, was, st)
	})
	if err != nil {
		return err
	}
	return putAll(ctx, job, left)
}

// trashOne moves one file, or finds that it was moved.
func (w *Worker) trashOne(ctx context.Context, job *daemon.Job, r *beneath.Root, f *daemon.JournalEntry, made map[string]bool) error {
	if f.State == daemon.Trashed {
		return nil
	}
	st, there, err := found(r, f.Name)
	if err != nil {
		return err
	}
	if string(f.Detail) == edited {
		f.Detail = nil
	}
	f.CtimeNs = 0 // PURGE reads the file, also where a rename leaves the ctime alone
	if !there || !same(*f, st) {
		_, moved, err := found(r, f.TempName)
		switch {
		case err != nil:
			return err
		case moved: // by an earlier call; PURGE finds out whether it was written to since
			f.State = daemon.Trashed
		case there:
			f.State, f.Detail = daemon.RolledBack, []byte(edited)
		default: // somebody took it, and there is nothing to release
			f.State = daemon.RolledBack
		}
		return nil
	}
	if f.Method == staysInPlace { // leaveGroup has linked it
		f.State = daemon.Trashed
		return nil
	}
	if dir := path.Dir(f.TempName); !made[dir] {
		if _, err := r.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		made[dir] = true
	}
	if err := w.move(ctx, job, r, f.Name, f.TempName); err != nil {
		return err
	}
	f.State = daemon.Trashed
	return nil
}

func total(files []daemon.JournalEntry) (sum uint64) {
	for _, f := range files {
		sum += f.Size
	}
	return sum
}
