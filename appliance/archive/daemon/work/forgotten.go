package work

import (
	"context"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/daemon"
)

// A client that is killed soon after it got a torrent may come back without its place, selection and settings, and download over
// the verified files. Until COMMIT ends the torrent is the job's own, so it is taken out and added again.

// dropForgotten takes the job's torrent out of such a client. Its journal entry is then an intent again.
func (w *Worker) dropForgotten(ctx context.Context, job *daemon.Job) (dropped bool, err error) {
	client, ok := w.o.Backend.(backend.Forgetful)
	if !ok {
		return false, nil
	}
	e, known, err := registered(ctx, job)
	if err != nil || !known || e.Method != newHere || e.State == daemon.RolledBack {
		return false, err
	}
	identity := job.Definition.GetSource().GetIdentity()
	id := disk.TorrentID(identity.GetInfohashV1(), identity.GetInfohashV2())
	dropped, err = client.DropForgotten(ctx, id, addition(job, nil, nil), e.State == daemon.Published, func() error {
		e.State = daemon.Intent
		return job.Journal.Put(ctx, e)
	})
	if err != nil || !dropped {
		return false, err
	}
	return true, w.reclaim(ctx, job, true)
}

// despiteRestart runs a step that needs the job's torrent in the client, and runs it once more if the client forgot it meanwhile.
func despiteRestart[E any](ctx context.Context, w *Worker, t *daemon.Task, step func(context.Context, *daemon.Task) (*E, error)) (*E, error) {
	if _, err := w.dropForgotten(ctx, t.Job); err != nil {
		return nil, err
	}
	evidence, failed := step(ctx, t)
	if ended(ctx, failed) || archive.Retryable(codeOf(failed)) {
		return evidence, failed
	}
	switch dropped, err := w.dropForgotten(ctx, t.Job); {
	case dropped && err == nil:
		return step(ctx, t)
	case dropped || err != nil && (failed == nil || archive.Retryable(codeOf(err))):
		return nil, err
	}
	return evidence, failed
}

// addAgain gives the client a torrent that dropForgotten took out after VERIFY. The backend reads every file that was touched since.
func (w *Worker) addAgain(ctx context.Context, job *daemon.Job) error {
	e, known, err := registered(ctx, job)
	if err != nil || !known || e.State != daemon.Intent {
		return err
	}
	verified, err := job.Evidence(ctx, pb.JobStep_JOB_STEP_VERIFY)
	if err != nil || verified == nil {
		return err
	}
	got, err := w.transferred(ctx, job, verified.GetVerify().GetManifestSha256())
	if err != nil {
		return err
	}
	if err := w.reclaim(ctx, job, true); err != nil { // the process may have ended before dropForgotten did that
		return err
	}
	_, err = w.register(ctx, job, addition(job, got.Manifest, got.Metainfo))
	return err
}
