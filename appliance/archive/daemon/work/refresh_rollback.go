package work

import (
	"context"
	"fmt"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// refreshBegun reports whether the job may have changed the copy. It holds the job when old versions are in the trash that the
// journal does not know of: nothing tells then which names of the copy are the job's.
func (w *Worker) refreshBegun(ctx context.Context, job *daemon.Job) (bool, error) {
	if refreshOf(job) == nil || job.Role != pb.ParticipantRole_PARTICIPANT_ROLE_TARGET {
		return false, nil
	}
	e, _, err := job.Journal.Get(ctx, retiredStep, thing, refreshEntry)
	if err != nil || e.State == daemon.Intent {
		return err == nil, err
	}
	r, id, err := w.contentRoot(job)
	if err != nil {
		return false, err
	}
	trash := layout.TrashDir(job.ID.String())
	if _, there, err := found(r, trash); err != nil || !there {
		return false, err
	}
	return false, held(pb.ErrorCode_ERROR_CODE_STATE_LOST, fmt.Sprintf("this daemon has no record of how far it refreshed the copy; the old versions "+
		"stay in %s. Abandon this job and refresh again", r.Path(trash)), "path", trash, "root_id", id)
}

// unretired lists the names that a refresh is to retire and that still have their old versions. On one file system the new
// version can be the same inode, so the entry of the new one does not tell.
func unretired(ctx context.Context, job *daemon.Job, r *beneath.Root) (map[string]bool, error) {
	files, err := recorded(ctx, job)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, f := range files {
		_, moved, err := found(r, f.TempName)
		if err == nil && !moved {
			_, names[f.Name], err = ours(r, f.Name, f)
		}
		if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// unretire puts the old versions back, after the new ones are gone. One whose name somebody has taken or written to stays in the
// trash; all others go back, and the job is held.
func (w *Worker) unretire(ctx context.Context, job *daemon.Job) error {
	r, id, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	dirs, err := formers(ctx, job, retiredStep)
	if err != nil {
		return err
	}
	files, err := recorded(ctx, job)
	if err != nil {
		return err
	}
	var back, blocked []daemon.JournalEntry
	for _, e := range slices.Concat(dirs, files) {
		if err := ctx.Err(); err != nil {
			return err
		}
		switch err := w.unretireOne(ctx, job, r, e); {
		case err == nil:
			back = append(back, e)
		case isTaken(err) || beneath.CodeOf(err) == beneath.PathUnsafe:
			blocked = append(blocked, e)
		default:
			return err
		}
	}
	if len(blocked) > 0 {
		// The entries stay in force for the next try.
		all, err := formers(ctx, job, formerStep)
		if err == nil {
			err = w.visit(all, revertOne)
		}
		if err != nil {
			return err
		}
		e := blocked[0]
		return held(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("somebody has changed %s since the refresh began, and it is not replaced; its old "+
			"version stays at %s (%d in all; the others are back). Move it away and resume the job; if it was cancelled, abandon it", e.Name,
			r.Path(e.TempName), len(blocked)), "path", e.Name)
	}
	if err := w.revert(ctx, job); err != nil {
		return err
	}
	if err := removeEmpty(r, refreshTrash(job, back)); err != nil {
		return err
	}
	return job.Journal.Put(ctx, daemon.JournalEntry{Step: retiredStep, Index: thing, RootID: id, Name: refreshEntry, State: daemon.RolledBack})
}

func (w *Worker) unretireOne(ctx context.Context, job *daemon.Job, r *beneath.Root, e daemon.JournalEntry) error {
	if e.Index == thing {
		_, err := r.MkdirAll(e.Name, usable)
		return err
	}
	if err := dropTemp(r, moveTemp(job, e.TempName)); err != nil {
		return err
	}
	if err := unpin(ctx, job, r, e); err != nil {
		return err
	}
	if _, there, err := found(r, e.TempName); err != nil || !there {
		return err
	}
	err := w.move(ctx, job, r, e.TempName, e.Name)
	if beneath.IsNotFound(err) { // somebody removed the directory that the refresh had emptied
		if _, err = r.MkdirAll(path.Dir(e.Name), usable); err == nil {
			err = w.move(ctx, job, r, e.TempName, e.Name)
		}
	}
	return err
}
