package work

import (
	"context"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/loop"
)

// purge removes the trash of the job, file by file, and only what is proven to be what was copied (archive 3.2).
func (w *Worker) purge(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	released, err := t.Job.Evidence(ctx, pb.JobStep_JOB_STEP_RELEASE)
	if err != nil {
		return nil, err
	}
	if err := w.until(ctx, t, released.GetRelease()); err != nil {
		return nil, err
	}
	if err := w.awaitExtension(ctx, t, released.GetRelease()); err != nil {
		return nil, err
	}
	files := make([]daemon.JournalEntry, 0, released.GetRelease().GetTrashEntries()) // growing would hold a large list twice
	err = t.Job.Journal.List(ctx, func(e daemon.JournalEntry) bool {
		if e.State == daemon.Trashed || e.State == daemon.Removed {
			files = append(files, e)
		}
		return true
	}, pb.JobStep_JOB_STEP_RELEASE)
	if err != nil {
		return nil, err
	}
	if err := w.findReturned(files); err != nil {
		return nil, err
	}
	byInode(files)
	if err := w.checkTrash(ctx, t, files); err != nil {
		return nil, err
	}
	e := &pb.PurgeEvidence{}
	meter := newMeter(t, len(files), total(files), 0)
	for rest := files; len(rest) > 0; {
		n := min(batch, len(rest))
		for n < len(rest) && oneFile(rest[n-1], rest[n]) {
			n++
		}
		if err := w.purgeBatch(ctx, t, rest[:n], e); err != nil {
			return nil, err
		}
		for _, f := range rest[:n] {
			meter.file(f.Size, 0)
		}
		rest = rest[n:]
	}
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Purge{Purge: e}}, w.purgeDirs(ctx, t.Job, files)
}

// until waits for the end of the retention by this machine's clock: for not_before, and for the whole retention after the
// RELEASE that this daemon itself made. Control sends PURGE when it is over by its own clock; whichever of the two clocks is
// behind, or was put forward, makes this wait, and never fail (archive 3.2 and 9 row 8).
func (w *Worker) until(ctx context.Context, t *daemon.Task, released *pb.ReleaseEvidence) error {
	left := retained(t, released, w.o.Clock.Now())
	if left <= 0 {
		return nil
	}
	timer := w.o.Clock.NewTimer(left)
	defer timer.Stop()
	look := w.o.Clock.NewTimer(lookAtClock)
	defer look.Stop()
	w.o.Reached("purge: waiting")
	for {
		select {
		case <-timer.C():
			return nil
		case <-look.C():
			look.Reset(lookAtClock)
			if retained(t, released, w.o.Clock.Now()) <= 0 {
				return nil
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// lookAtClock is how often a PURGE that waits reads the clock: a timer does not notice that somebody has set it.
const lookAtClock = time.Minute

// retained is how long the trash must stay from now. A release that this clock dates in the future was made at the latest now.
// Without evidence, as with a daemon whose database was lost, only control knows when the content was released.
func retained(t *daemon.Task, e *pb.ReleaseEvidence, now time.Time) time.Duration {
	left := t.Execute.GetPurge().GetNotBefore().AsTime().Sub(now)
	if e.GetReleasedAt() == nil {
		return left
	}
	return max(left, trashRetention(t)-max(now.Sub(e.ReleasedAt.AsTime()), 0))
}

func trashRetention(t *daemon.Task) time.Duration {
	if d := t.Job.Definition.GetPolicies().GetTrashRetention(); d != nil {
		return d.AsDuration()
	}
	return archive.DefaultTrashRetention
}

// awaitExtension keeps the trash while this machine's clock is far behind, and longer if it was at the release.
func (w *Worker) awaitExtension(ctx context.Context, t *daemon.Task, released *pb.ReleaseEvidence) error {
	for date.Extension(w.o.Clock, released.GetReleasedAt().AsTime(), trashRetention(t)) > 0 {
		w.o.Reached("purge: waiting")
		if !loop.Sleep(ctx, w.o.Clock, lookAtClock) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// purging is the detail of an entry that PURGE is about to remove.
const purging = "purging"

// findReturned takes up the files again that are journaled as removed and are back in the trash. A power cut does that on a file
// system that cannot sync directories, and did on any under version 0.4.0.
func (w *Worker) findReturned(files []daemon.JournalEntry) error {
	for i, f := range files {
		if f.State != daemon.Removed {
			continue
		}
		r, err := w.root(f.RootID, "content root of the trash")
		if err != nil {
			return err
		}
		_, there, err := found(r, f.TempName)
		if err != nil {
			return err
		}
		if there {
			files[i].State = daemon.Trashed
		}
	}
	return nil
}

func oneFile(a, b daemon.JournalEntry) bool { return a.Device == b.Device && a.Inode == b.Inode }

// purgeBatch removes files that share two writes of the journal, and so the syncs of their directories. The names of one file go
// together, because removing one changes the ctime of all.
func (w *Worker) purgeBatch(ctx context.Context, t *daemon.Task, names []daemon.JournalEntry, e *pb.PurgeEvidence) error {
	if err := t.Confirmed(ctx); err != nil {
		return err
	}
	var files [][]daemon.JournalEntry
	for len(names) > 0 {
		n := 1
		for n < len(names) && oneFile(names[0], names[n]) {
			n++
		}
		due, err := w.dueNames(names[:n], e)
		if err != nil {
			return err
		}
		if len(due) > 0 {
			files = append(files, due)
		}
		names = names[n:]
	}
	// Said before it is done, so that a process that dies between the two is not taken for somebody else's hand.
	if err := putAll(ctx, t.Job, slices.Concat(files...)); err != nil {
		return err
	}
	for i, due := range files {
		if err := w.unlinkChecked(ctx, t, due); err != nil {
			_ = putAll(ctx, t.Job, slices.Concat(files[:i]...)) // or else the next PURGE finds them gone
			return err
		}
	}
	return putAll(ctx, t.Job, slices.Concat(files...))
}

// dueNames returns the names of one file that are yet to be removed, and counts the file in the evidence.
func (w *Worker) dueNames(names []daemon.JournalEntry, e *pb.PurgeEvidence) (due []daemon.JournalEntry, err error) {
	r, err := w.root(names[0].RootID, "content root of the trash")
	if err != nil {
		return nil, err
	}
	removed := 0
	for _, f := range names {
		if f.State == daemon.Removed {
			removed++
			continue
		}
		st, there, err := found(r, f.TempName)
		switch {
		case err != nil:
			return nil, err
		case there && f.Index == thing && !same(f, st), !there && string(f.Detail) != purging:
			// No longer the backend's own file, or somebody took it out of the trash: not ours to remove, and not removed by us.
			e.EntriesSkippedChanged++
		default:
			f.Detail = []byte(purging)
			due = append(due, f)
		}
	}
	if removed += len(due); removed > 0 {
		e.EntriesRemoved += uint32(removed)
		e.BytesFreed += names[0].Size
	}
	return due, nil
}

// unlinkChecked removes the names of one file right after a last check of it.
func (w *Worker) unlinkChecked(ctx context.Context, t *daemon.Task, names []daemon.JournalEntry) error {
	if err := t.Confirmed(ctx); err != nil {
		return err
	}
	r, err := w.root(names[0].RootID, "content root of the trash")
	if err != nil {
		return err
	}
	c := checker{w: w}
	for i, f := range names {
		st, there, err := found(r, f.TempName)
		if err != nil {
			return err
		}
		if there && f.Index != thing {
			if ok, err := c.unchanged(ctx, r, f.TempName, f, st); err != nil {
				return err
			} else if !ok {
				return w.holdEdited(ctx, t.Job, slices.Clone(names[i:i+1]), "the purge has stopped, and the files that it deleted are in the copy. "+
					"Restore the job to get the rest back")
			}
		}
		if there {
			if err := r.Unlink(f.TempName); err != nil {
				return err
			}
		}
		w.o.Reached("purge: effect")
		names[i].State = daemon.Removed
	}
	return nil
}

// purgeDirs removes the emptied directories of the trash area.
func (w *Worker) purgeDirs(ctx context.Context, job *daemon.Job, files []daemon.JournalEntry) error {
	trash := layout.TrashDir(job.ID.String())
	dirs := map[string]map[string]bool{}
	for _, f := range files {
		if dirs[f.RootID] == nil {
			dirs[f.RootID] = map[string]bool{trash: true}
		}
		for d := path.Dir(f.TempName); len(d) > len(trash) && !dirs[f.RootID][d]; d = path.Dir(d) {
			dirs[f.RootID][d] = true
		}
	}
	released, err := formers(ctx, job, pb.JobStep_JOB_STEP_RELEASE)
	if err != nil {
		return err
	}
	for _, d := range released {
		if dirs[d.RootID] == nil {
			dirs[d.RootID] = map[string]bool{trash: true}
		}
		dirs[d.RootID][path.Join(trash, d.Name)] = true
	}
	for id, set := range dirs {
		r, err := w.root(id, "content root of the trash")
		if err != nil {
			return err
		}
		if err := removeEmpty(r, set); err != nil {
			return err
		}
	}
	return nil
}
