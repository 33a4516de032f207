package work

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
)

// quiesceEntry is the name of the journal entry that keeps the backend's state from before the content was brought to rest.
// It is Published while that state is owed, Trashed while the content is given up, and Removed once the state is restored.
const quiesceEntry = ".quiesce"

func quiesced(ctx context.Context, job *daemon.Job) (daemon.JournalEntry, bool, error) {
	return job.Journal.Get(ctx, pb.JobStep_JOB_STEP_STAGE, thing, quiesceEntry)
}

// quiesce brings the content to rest, so that wake can restore what was before, also after a crash.
func (w *Worker) quiesce(ctx context.Context, job *daemon.Job, resource string, earlier pb.BackendState) error {
	e, known, err := quiesced(ctx, job)
	if err != nil {
		return err
	}
	if !known || e.State == daemon.Removed {
		e = daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_STAGE, Index: thing, Name: quiesceEntry, State: daemon.Published, Size: uint64(earlier)}
		if err := job.Journal.Put(ctx, e); err != nil {
			return err
		}
	}
	if err := w.o.Backend.Quiesce(ctx, resource); err != nil {
		return err
	}
	w.o.Reached("quiesce: effect")
	return nil
}

// quiesceToRelease is quiesce before a RELEASE. Only a torrent client has a state to come back to.
func (w *Worker) quiesceToRelease(ctx context.Context, t *daemon.Task, resource string) error {
	about, err := w.o.Backend.Describe(ctx)
	if err != nil {
		return err
	}
	if !about.Client {
		return w.o.Backend.Quiesce(ctx, resource)
	}
	tree, err := w.treeOf(ctx, t, resource)
	if err != nil {
		return err
	}
	// Before it is stopped: what was downloading would never be started again.
	if err := restful(tree.Header.GetBackendState()); err != nil {
		return err
	}
	return w.quiesce(ctx, t.Job, resource, tree.Header.GetBackendState())
}

// wake restores the state from before quiesce, if there is one to restore.
func (w *Worker) wake(ctx context.Context, job *daemon.Job) error {
	e, known, err := quiesced(ctx, job)
	if err != nil || !known || e.State != daemon.Published {
		return err
	}
	resource := job.Definition.GetSource().GetResourceId()
	if extends(job) && job.Role == pb.ParticipantRole_PARTICIPANT_ROLE_TARGET {
		resource = refreshOf(job).GetResourceId()
	}
	err = w.o.Backend.Unquiesce(ctx, resource, pb.BackendState(e.Size))
	if err != nil && backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return err
	}
	e.State = daemon.Removed
	return job.Journal.Put(ctx, e)
}

// owe says whether wake has anything to do. While the content is given up it has not: a torrent of that name would be somebody
// else's.
func owe(ctx context.Context, job *daemon.Job, owed bool) error {
	from, to := daemon.Published, daemon.Trashed
	if owed {
		from, to = to, from
	}
	e, known, err := quiesced(ctx, job)
	if err != nil || !known || e.State != from {
		return err
	}
	e.State = to
	return job.Journal.Put(ctx, e)
}
