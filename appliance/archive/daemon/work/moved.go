package work

import (
	"context"
	"path"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
)

// verifyHeld proves content that the backend holds: of ADOPT, and of EVICT at the target. A reading that fails because a torrent
// client moves the files says nothing about the copy, and is tried again.
func (w *Worker) verifyHeld(ctx context.Context, t *daemon.Task) (*pb.VerifyEvidence, error) {
	resource, err := w.targetResource(ctx, t.Job)
	if err != nil {
		return nil, err
	}
	tree, err := w.treeOf(ctx, t, resource)
	if err != nil {
		return nil, err
	}
	e, err := w.verifyTree(ctx, t, resource, tree)
	if err != nil && !ended(ctx, err) && t.Execute.GetVerify().GetReleased() {
		now, _ := w.treeOf(ctx, t, resource)
		if now != nil && now.Version() != tree.Version() {
			return nil, failure(pb.ErrorCode_ERROR_CODE_BUSY, "the copy changed while it was read"+touched(now))
		}
	}
	if err == nil && t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT && archive.IsFolderID(resource) && w.o.Evicting != nil {
		err = w.o.Evicting(ctx, t.Job.Definition.GetJobId(), tree.Location.RootID, path.Join(tree.Location.Dir, tree.Header.GetResource().GetIdentity().GetDisplayName()))
	}
	if err == nil || ended(ctx, err) || !tree.Header.GetMetainfoAvailable() {
		return e, err
	}
	now, _ := w.o.Backend.ContentTree(ctx, resource, backend.TreeOptions{CachedOnly: true})
	if moving(tree) || now != nil && (moving(now) || now.Location != tree.Location) {
		return nil, failure(pb.ErrorCode_ERROR_CODE_BUSY, "the torrent client moved the files while they were read")
	}
	return nil, err
}

func moving(tree *backend.Tree) bool {
	return tree.Header.GetBackendState() == pb.BackendState_BACKEND_STATE_MOVING
}
