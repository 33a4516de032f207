package work

import (
	"context"
	"maps"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/wire/valid"
)

// The undo of a refresh is a refresh whose new files come from a trash. It retires what is in the way as any refresh does, so it
// deletes nothing and can roll back until COMMIT.

// reinstatedStep is the step under which an undo journals the files that it takes from a trash.
const reinstatedStep = pb.JobStep_JOB_STEP_PURGE

func undoes(job *daemon.Job) bool { return len(refreshOf(job).GetUndoes()) > 0 }

// undoRefreshes is MATERIALIZE of an undo.
func (w *Worker) undoRefreshes(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	m, err := w.newBuild(t)
	if err != nil {
		return nil, err
	}
	if err := w.rollback(ctx, t.Job); err != nil {
		return nil, err
	}
	s, err := m.readEarlierState(ctx)
	if err != nil {
		return nil, err
	}
	if err = m.retireDisplaced(ctx, s); err == nil {
		err = m.reinstate(ctx, s)
	}
	if err != nil {
		if !ended(ctx, err) {
			err = afterwards(err, w.rollback(ctx, t.Job))
		}
		return nil, err
	}
	w.takeBack(t.Job.Definition.GetSource().GetResourceId())
	p := newProvenance()
	for _, e := range s.files.sorted() {
		p.add(e)
	}
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Materialize{Materialize: &pb.MaterializeEvidence{ProvenanceSha256: p.sum(),
		FilesCreated: uint32(len(s.files)), FilesRetired: uint32(len(m.refresh.files)), RetiredBytes: m.refresh.bytes,
		Warning: archive.Clip(s.warning(), valid.MaxDetailValue)}}}, nil
}

func (all entries) sorted() (list []daemon.JournalEntry) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		list = append(list, all[name])
	}
	return list
}

// retireDisplaced moves what the refreshes have brought to the trash of this job.
func (m *build) retireDisplaced(ctx context.Context, s *earlierState) error {
	tree, err := m.earlierCopy(ctx)
	if err != nil {
		return err
	}
	for _, list := range []backend.FileList{tree.Files, tree.Others} {
		for i := range list.Len() {
			f, name := list.Entry(i), list.DiskPath(i)
			dir := f.GetKind() == pb.FileKind_FILE_KIND_DIRECTORY
			if s.displaces(name, dir) && f.GetKind() != pb.FileKind_FILE_KIND_UNCARRIED {
				if err := m.toRetire(ctx, f, name, digestIn(tree, i, f)); err != nil {
					return err
				}
			} else if dir {
				m.refresh.kept = append(m.refresh.kept, name)
			}
		}
	}
	all := slices.Concat(m.refresh.files, m.refresh.dirs)
	if err := m.noOtherRoot(all); err != nil {
		return err
	}
	if err := putAll(ctx, m.job, all); err != nil {
		return err
	}
	return m.retire(ctx)
}

// reinstate moves the old versions to their places. They are journaled only now that the places are free, so that a rollback
// cannot take a newer version for one of them.
func (m *build) reinstate(ctx context.Context, s *earlierState) error {
	if err := m.makeDirs(ctx, slices.Collect(maps.Keys(s.dirs))); err != nil {
		return err
	}
	list := s.files.sorted()
	for i := range list {
		list[i].Step, list[i].RootID, list[i].State = reinstatedStep, m.toID, daemon.Intent
	}
	if err := putAll(ctx, m.job, list); err != nil {
		return err
	}
	for _, e := range list {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := m.w.move(ctx, m.job, m.to, e.TempName, e.Name); err != nil {
			return err
		}
	}
	if err := m.w.relock(ctx, m.job); err != nil {
		return err
	}
	dirs := s.formers.sorted() // retire has journaled their present attributes
	slices.Reverse(dirs)
	return m.w.visit(dirs, revertOne)
}

// returnToTrash rolls reinstate back.
func (w *Worker) returnToTrash(ctx context.Context, job *daemon.Job) error {
	if !undoes(job) {
		return nil
	}
	r, id, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	all, err := load(ctx, job, reinstatedStep)
	if err != nil {
		return err
	}
	list := slices.DeleteFunc(all.sorted(), func(e daemon.JournalEntry) bool { return !inForce(e) })
	if err := w.unlock(ctx, job, r, id, slices.Collect(maps.Keys(dirsAbove(list)))); err != nil {
		return err
	}
	for i, e := range list {
		if err := dropTemp(r, moveTemp(job, e.Name)); err != nil {
			return err
		}
		st, there, err := reached(r, e.Name)
		if there && uint64(st.Size) == e.Size && st.MtimeNS == e.MtimeNs { // a file that somebody has edited since stays
			err = w.move(ctx, job, r, e.Name, e.TempName)
		}
		if err != nil {
			return err
		}
		list[i].State = daemon.RolledBack
	}
	return putAll(ctx, job, list)
}

// committedUndo vouches for the digests of the old versions, so that scrubs do not take them for damage.
func (w *Worker) committedUndo(ctx context.Context, job *daemon.Job, tree *backend.Tree) error {
	back, err := load(ctx, job, reinstatedStep)
	if err != nil {
		return err
	}
	return w.o.Committed(ctx, tree, func(i int) (string, bool) {
		if !inForce(back[tree.Files.DiskPath(i)]) {
			return "", true
		}
		return digestIn(tree, i, tree.Files.Entry(i)), true
	})
}

// removeEmptiedTrash removes the trash directories of undone refreshes that have no files left.
func (w *Worker) removeEmptiedTrash(ctx context.Context, job *daemon.Job) error {
	if !undoes(job) || !job.Committed {
		return nil
	}
	r, _, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	for _, id := range refreshOf(job).GetUndoes() {
		trash, mark := layout.TrashDir(id), layout.RefreshMark(id)
		dirs, empty := map[string]bool{trash: true, mark: true, path.Dir(mark): true}, true
		err := walkTrash(ctx, r, trash, func(name string, dir bool) error {
			dirs[path.Join(trash, name)] = true
			empty = empty && dir
			return nil
		})
		if err == nil && empty {
			err = removeEmpty(r, dirs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
