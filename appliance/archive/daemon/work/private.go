package work

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/torrent"
)

// A private tracker may ban an account that seeds one torrent from two machines.

// handOver starts the copy of an eviction whose source has released the torrent. Before that it only checks that it could, while
// the eviction can still fail without a trace.
func (w *Worker) handOver(ctx context.Context, t *daemon.Task, resource string, tree *backend.Tree) error {
	if !t.Job.Definition.GetEviction().GetStartCopy() {
		return nil
	}
	if !t.Execute.GetVerify().GetStart() {
		return w.mayActivate(ctx, t, resource, tree)
	}
	_, err := w.o.Backend.Activate(ctx, resource)
	return err
}

const stoppedWarning = "the torrent is private and its copy seeds, so it is stopped here; to seed from here again, stop the copy and start this one"

// staysStopped reports whether RestoreEntry has left the torrent stopped because its copy seeds.
func (w *Worker) staysStopped(ctx context.Context, job *daemon.Job, copySeeds bool) (bool, error) {
	if !copySeeds {
		return false, nil
	}
	about, err := w.o.Backend.Describe(ctx)
	if err != nil || !about.Client && !w.o.StartsWhole {
		return false, err
	}
	raw, err := w.o.Backend.Metainfo(ctx, job.Definition.GetSource().GetResourceId())
	if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND { // the rest of RESTORE reports that
		return false, nil
	} else if err != nil {
		return false, err
	}
	m, err := torrent.Parse(raw)
	return err == nil && m.Private, err
}
