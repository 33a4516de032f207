package work

import (
	"cmp"
	"context"
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/daemon"
)

// nameOf is what a person calls a resource, or its ID if that cannot be found out.
func (w *Worker) nameOf(ctx context.Context, resource string) string {
	r, _ := w.heldAs(ctx, resource)
	return cmp.Or(r.GetResource().GetIdentity().GetDisplayName(), resource)
}

// notSeededByOthers holds a job whose files another torrent has come to seed before they are taken back: tools for cross-seeding
// link to whatever appears. A mend gives every name its old file again.
func (w *Worker) notSeededByOthers(ctx context.Context, job *daemon.Job) error {
	seeder, ok := w.o.Backend.(backend.Seeder)
	if !ok || refreshOf(job) != nil && !extends(job) {
		return nil
	}
	made, err := madeFiles(ctx, job)
	if err != nil || len(made) == 0 {
		return err
	}
	root, rootID, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range made {
		if st, _, err := reached(root, e.Name); err != nil {
			return err
		} else if sameInode(e, st) {
			names = append(names, e.Name)
		}
	}
	id := job.Definition.GetSource().GetIdentity()
	others, err := seeder.Seeding(ctx, rootID, names, disk.TorrentID(id.GetInfohashV1(), id.GetInfohashV2()))
	if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE {
		if _, given, journal := registered(ctx, job); !given {
			return journal // a job that waits for a client that is away can still be cancelled
		}
	}
	if err != nil || len(others) == 0 {
		return err
	}
	return held(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, fmt.Sprintf("the torrent %s seeds files that this job has brought, so they stay. Abandon the job; "+
		"if you do not want them, take both torrents out of the client and remove the files by hand", w.nameOf(ctx, others[0])), "resource_id", others[0])
}
