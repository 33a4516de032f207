package work

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// Undo implements daemon.Steps: it takes back what the job made and nobody else has edited since (archive 3.5,
// 7.6). Names of others stay.
func (w *Worker) Undo(ctx context.Context, job *daemon.Job, cleanup pb.CleanupPolicy) error {
	return w.durably(ctx, job, func(w *Worker, job *daemon.Job) error { return w.undo(ctx, job, cleanup) })
}

func (w *Worker) undo(ctx context.Context, job *daemon.Job, cleanup pb.CleanupPolicy) error {
	if err := w.lookForEffects(ctx, job); err != nil {
		return err
	}
	if err := w.notSeededByOthers(ctx, job); err != nil {
		return err
	}
	if err := w.unregister(ctx, job); err != nil {
		return err
	}
	if err := w.rollback(ctx, job); err != nil {
		return err
	}
	if err := w.wake(ctx, job); err != nil {
		return err
	}
	if err := w.removeTrees(ctx, job, "", pb.JobStep_JOB_STEP_VERIFY); err != nil { // the mark of an EVICT
		return err
	}
	if cleanup == pb.CleanupPolicy_CLEANUP_POLICY_KEEP_ALL {
		return nil
	}
	return w.removeTrees(ctx, job, "", pb.JobStep_JOB_STEP_STAGE, pb.JobStep_JOB_STEP_TRANSFER)
}

// Close implements daemon.Steps: the job's own directories go, by journal; content and trash stay.
func (w *Worker) Close(ctx context.Context, job *daemon.Job) error {
	return w.durably(ctx, job, func(w *Worker, job *daemon.Job) error { return w.closeJob(ctx, job) })
}

func (w *Worker) closeJob(ctx context.Context, job *daemon.Job) error {
	if err := w.wake(ctx, job); err != nil {
		return err
	}
	if err := w.removeTrees(ctx, job, "", pb.JobStep_JOB_STEP_STAGE, pb.JobStep_JOB_STEP_TRANSFER, pb.JobStep_JOB_STEP_MATERIALIZE,
		pb.JobStep_JOB_STEP_VERIFY); err != nil {
		return err
	}
	if err := w.removeEmptiedTrash(ctx, job); err != nil {
		return err
	}
	return w.followSourceLinks(ctx, job)
}

// removeTrees removes the directories that the steps made for the job alone: the one of that name, or all when it is
// empty. One that is another directory now, or is gone, stays as it is.
func (w *Worker) removeTrees(ctx context.Context, job *daemon.Job, name string, steps ...pb.JobStep) error {
	trees, err := journaled(ctx, job, func(e daemon.JournalEntry) bool {
		return string(e.Detail) == isTree && inForce(e) && (name == "" || name == e.Name)
	}, steps...)
	if err != nil {
		return err
	}
	for _, e := range trees {
		r, err := w.root(e.RootID, "root of the job's directories")
		if err != nil {
			return err
		}
		if err := w.dropTree(ctx, r, e); err != nil {
			return err
		}
		e.State = daemon.Removed
		if err := job.Journal.Put(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// dropTree removes the directory of an entry if it still is that directory. An intent without an inode was made, or not,
// just before a crash: its name holds the job's ID and was free when the intent was written.
func (w *Worker) dropTree(ctx context.Context, r *beneath.Root, e daemon.JournalEntry) error {
	if e.Step == pb.JobStep_JOB_STEP_VERIFY {
		r = r.Inside() // see keeps
	}
	st, there, err := found(r, e.Name)
	if err != nil {
		return err
	}
	if there && (e.Inode == 0 || sameInode(e, st)) {
		if err := w.removeTree(ctx, r, e.Name); err != nil {
			return err
		}
		w.o.Reached("close: removed")
	}
	return nil
}

// rollback takes back what MATERIALIZE did: to the attributes of what was there, with names of its own, and to old versions.
func (w *Worker) rollback(ctx context.Context, job *daemon.Job) error {
	refreshed, err := w.refreshBegun(ctx, job)
	if err != nil {
		return err
	}
	dirs, err := formers(ctx, job, formerStep)
	if err != nil {
		return err
	}
	if err := w.visit(dirs, unlockDir); err != nil {
		return err
	}
	if err := w.returnToTrash(ctx, job); err != nil {
		return err
	}
	if err := w.rollbackNames(ctx, job); err != nil {
		return err
	}
	if refreshed {
		return w.unretire(ctx, job)
	}
	return w.revert(ctx, job)
}

// madeFiles lists the files that MATERIALIZE has made, or was about to.
func madeFiles(ctx context.Context, job *daemon.Job) ([]daemon.JournalEntry, error) {
	return journaled(ctx, job, func(e daemon.JournalEntry) bool { return e.Index != thing && inForce(e) && e.Method != hadBefore },
		pb.JobStep_JOB_STEP_MATERIALIZE)
}

// rollbackNames takes back the names of MATERIALIZE. A payload that was renamed goes back to the job directory, so that a
// further attempt finds it.
func (w *Worker) rollbackNames(ctx context.Context, job *daemon.Job) error {
	files, err := madeFiles(ctx, job)
	if err != nil {
		return err
	}
	dirs, err := journaled(ctx, job, func(e daemon.JournalEntry) bool { return e.Index == thing && inForce(e) }, pb.JobStep_JOB_STEP_MATERIALIZE)
	if err != nil || len(files)+len(dirs) == 0 {
		return err
	}
	to, _, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	var from *beneath.Root
	if len(files) > 0 { // the undo of a refresh has none, and no route
		if from, err = w.receivedFrom(ctx, job); err != nil {
			return err
		}
	}
	old, err := unretired(ctx, job, to)
	if err != nil {
		return err
	}
	if err := w.unlockMade(ctx, job, to, dirs); err != nil {
		return err
	}
	byInode(files)
	c := &checker{w: w}
	for some := range slices.Chunk(files, batch) {
		if err := ctx.Err(); err != nil {
			return err
		}
		for i, e := range some {
			if e, err = afterCrash(job, to, e); err != nil {
				return err
			}
			if !old[e.Name] { // else the final name has the version from before a refresh
				if left, err := takeBack(ctx, c, job, e, from, to); err != nil {
					return err
				} else if left {
					some[i].Detail = []byte(daemon.LeftInPlace)
				}
			}
			st, built, err := found(to, e.TempName)
			if built && e.TempName != "" {
				err = giveBack(e, st, e.TempName, from, to)
			}
			if err != nil {
				return err
			}
			some[i].State = daemon.RolledBack
		}
		w.o.Reached("rollback: effect")
		if err := job.Journal.Put(ctx, some...); err != nil {
			return err
		}
	}
	return w.rollbackDirs(ctx, job, to, dirs, dirsAbove(files))
}

// unlockMade unlocks the directories that the job has published read-only.
func (w *Worker) unlockMade(ctx context.Context, job *daemon.Job, to *beneath.Root, dirs []daemon.JournalEntry) error {
	var locked []string
	for _, d := range dirs {
		st, mine, err := ours(to, d.Name, d)
		if err != nil {
			return err
		}
		if mine && st.Mode&usable != usable {
			locked = append(locked, d.Name)
		}
	}
	return w.unlock(ctx, job, to, job.Definition.GetDestination().GetContentRootId(), locked)
}

// receivedFrom is the root that the job's payload came to. The route may be gone by now: the journal knows it.
func (w *Worker) receivedFrom(ctx context.Context, job *daemon.Job) (*beneath.Root, error) {
	id := ""
	err := job.Journal.List(ctx, func(e daemon.JournalEntry) bool {
		id = e.RootID
		return id == ""
	}, pb.JobStep_JOB_STEP_TRANSFER)
	if err != nil {
		return nil, err
	}
	if id == "" {
		r, _, err := w.receiveRoot(job)
		return r, err
	}
	return w.root(id, "receive root of the job")
}

// ours describes a name, and whether it still has what the entry says. Where something else stands in the way of the name
// now, a link for one, it is not ours.
func ours(r *beneath.Root, name string, e daemon.JournalEntry) (beneath.Stat, bool, error) {
	st, there, err := reached(r, name)
	return st, err == nil && there && holds(e, st), err
}

// takeBack removes the final name of a file if it still is the job's and nobody has written to it. It reports a file that stays.
func takeBack(ctx context.Context, c *checker, job *daemon.Job, e daemon.JournalEntry, from, to *beneath.Root) (left bool, err error) {
	st, there, err := reached(to, e.Name)
	if err != nil || !there {
		return false, err
	}
	mine := holds(e, st)
	// The digest decides, whatever the mtime. Padding and fragments have none: they are stand-ins for files that the job did not
	// bring. In a refresh the old version can be the same inode, and only its mtime tells it from the new one.
	if st.Mode.IsRegular() && e.SHA256 != "" && (mine || sameInode(e, st) && refreshOf(job) == nil) {
		if mine, err = c.unchanged(ctx, to, e.Name, e, st); err != nil {
			return false, err
		}
	}
	if !mine {
		return e.State == daemon.Published || sameInode(e, st), nil
	}
	return false, giveBack(e, st, e.Name, from, to)
}

// giveBack returns a file to the job directory if it came from there by a rename, which shows by the payload's absence, and
// removes it otherwise.
func giveBack(e daemon.JournalEntry, st beneath.Stat, name string, from, to *beneath.Root) error {
	if payload := string(e.Detail); payload != "" && st.Mode.IsRegular() {
		_, there, err := found(from, payload)
		if err == nil && !there {
			err = to.RenameNoReplace(name, from, payload)
		}
		if !there && !beneath.IsUnsupported(err) && !beneath.IsNotFound(err) { // the job directory may be gone
			return err
		}
	}
	return to.Unlink(name)
}

// rollbackDirs removes the directories that the job made, as far as nobody else put anything into them. An intent does not tell
// whether the job came to make its directory; the name was free then, and an empty directory is no loss.
func (w *Worker) rollbackDirs(ctx context.Context, job *daemon.Job, to *beneath.Root, dirs []daemon.JournalEntry, holding map[string]bool) error {
	made := map[string]bool{}
	for i, d := range dirs {
		st, there, err := reached(to, d.Name)
		switch {
		case !there:
		case string(d.Detail) == isTree:
			err = w.dropTree(ctx, to, d)
		case st.Mode.IsDir() && (d.Inode == 0 || sameInode(d, st)):
			made[d.Name] = true
		}
		if err != nil {
			return err
		}
		dirs[i].State = daemon.RolledBack
	}
	for _, dir := range slices.Sorted(maps.Keys(holding)) { // earlier versions made a whole tree under one entry
		if made[path.Dir(dir)] {
			made[dir] = true
		}
	}
	if err := removeEmpty(to, made); err != nil {
		return err
	}
	w.o.Reached("rollback: directories")
	return putAll(ctx, job, dirs)
}

// lookForEffects finds what only a commit can have made while the job has no commit record: then the database is older
// than the disk, and nothing is undone (archive 3.7).
func (w *Worker) lookForEffects(ctx context.Context, job *daemon.Job) error {
	if job.Record != nil {
		return nil
	}
	if job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT {
		if job.Role != pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE {
			return nil
		}
		return w.noTrash(job)
	}
	if _, err := w.dropForgotten(ctx, job); err != nil { // it may run without anybody having started it
		return err
	}
	return w.notStarted(ctx, job)
}

// noTrash holds the job when a trash area of it exists although it has released nothing.
func (w *Worker) noTrash(job *daemon.Job) error {
	name := layout.TrashDir(job.ID.String())
	for _, id := range w.o.Roots.ContentRoots() {
		r, err := w.root(id, "content root")
		if err != nil {
			return err
		}
		_, there, err := found(r, name)
		if err != nil {
			return err
		}
		if there {
			return held(pb.ErrorCode_ERROR_CODE_STATE_LOST, fmt.Sprintf("%s of content root %s exists and this daemon has no record of releasing "+
				"anything into it", r.Path(name), id), "path", name, "root_id", id)
		}
	}
	return nil
}
