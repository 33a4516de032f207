package work

import (
	"context"
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
)

// asPlanned compares what a torrent client holds of a transfer with the plan: the same place, every requested file selected and
// no other, and nothing set to be deleted. The client's settings, its scripts and its user can change all of these at any time.
// refuse makes the error: failure before the commit record, held after it.
func (w *Worker) asPlanned(ctx context.Context, job *daemon.Job, tree *backend.Tree, refuse func(pb.ErrorCode, string, ...string) error) error {
	if job.Definition.GetOperation() != pb.JobOperation_JOB_OPERATION_TRANSFER || !tree.Header.GetMetainfoAvailable() {
		return nil
	}
	if about, err := w.o.Backend.Describe(ctx); err != nil || !about.Client {
		return err
	}
	const unsafe = pb.ErrorCode_ERROR_CODE_UNSAFE_STATE
	if d, at := job.Definition.GetDestination(), tree.Location; at.RootID != d.GetContentRootId() || at.Dir != d.GetRelativeDir() {
		return refuse(unsafe, fmt.Sprintf("the torrent client has moved the torrent to root %s, directory %q", at.RootID, at.Dir),
			"root_id", at.RootID, "path", at.Dir)
	}
	want := requestedSet(job)
	for i := range tree.Files.Len() {
		f, problem := tree.Files.Entry(i), ""
		switch requested := want.Contains(f.GetIndex()); {
		case f.GetKind() == pb.FileKind_FILE_KIND_PADDING:
		case requested && !f.GetSelected() && (!extends(job) || job.Record != nil):
			problem = "the torrent client has deselected %s, which the job has delivered"
		case !requested && f.GetSelected() && !extends(job):
			problem = "the torrent client has selected %s, which is not part of the job"
		case requested && f.GetPresent() == pb.DiskPresence_DISK_PRESENCE_ABSENT && !neverMade(f):
			problem = "%s, which the job has delivered, is no longer where the torrent client expects it"
		}
		if problem != "" {
			return refuse(unsafe, fmt.Sprintf(problem, f.GetPath()), "path", f.GetPath())
		}
	}
	// A torrent that the client had before keeps its settings; only an eviction is refused for them.
	e, _, err := registered(ctx, job)
	if err == nil && e.Method == newHere && tree.Header.GetDeletedAtLimit() {
		return refuse(unsafe, deletedAtLimit)
	}
	return err
}

const deletedAtLimit = "the torrent client will delete this copy when it reaches its share limit; remove the torrent's limits there, " +
	"or have it stopped instead"
