package work

import (
	"cmp"
	"context"
	"fmt"
	"path"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// treeOf reads a resource's content tree, hashing what the backend does not know yet. Only those get shared_with who
// take files away or write into them.
func (w *Worker) treeOf(ctx context.Context, t *daemon.Task, resource string) (*backend.Tree, error) {
	thorough := t.Execute.GetStep() == pb.JobStep_JOB_STEP_RELEASE || refreshOf(t.Job).GetInPlace() != nil
	return w.o.Backend.ContentTree(ctx, resource, backend.TreeOptions{Thorough: thorough, NoSharers: true, Progress: following(t)})
}

// neverMade reports an empty file that is complete without being there: Transmission 3.00 makes none.
func neverMade(f *pb.FileEntry) bool {
	return f.GetKind() == pb.FileKind_FILE_KIND_REGULAR && f.GetLogicalBytes() == 0 && f.GetPresent() == pb.DiskPresence_DISK_PRESENCE_ABSENT
}

// indices reads a set of a message that has passed its checks, as every definition has when its job is accepted.
func indices(m *pb.IndexSet) archive.IndexSet {
	set, _ := archive.ReadIndexSet("", m)
	return set
}

// requestedSet is what the job asks for.
func requestedSet(job *daemon.Job) archive.IndexSet { return indices(job.Definition.GetRequested()) }

// jobDir is the path of the job directory that a command names.
func jobDir(job *daemon.Job, name string) (string, error) {
	if id, _, _ := layout.ParseJobDir(name); id != job.ID.String() {
		return "", failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, fmt.Sprintf("%q is not a directory of this job", name), "path", name)
	}
	return path.Join(layout.Jobs, name), nil
}

// received reads a job directory in the receive root. Its payload may have been renamed to the content already.
func (w *Worker) received(ctx context.Context, job *daemon.Job, name, digest string) (*layout.Dir, error) {
	r, err := w.receivedFrom(ctx, job)
	if err != nil {
		return nil, err
	}
	dir, err := jobDir(job, name)
	if err != nil {
		return nil, err
	}
	got, err := layout.Receive(r, dir, expectation(job, digest))
	if beneath.IsNotFound(err) {
		return nil, incomplete(dir, err.Error())
	}
	return got, err
}

func incomplete(name, why string) error {
	return failure(pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID, "the received job directory is not complete: "+why, "path", name)
}

// transferred returns the job directory that TRANSFER brought. If the database was lost (archive 9 row 13), it is the one whose
// manifest has the digest that control names: that manifest names the job, its definition and every file.
func (w *Worker) transferred(ctx context.Context, job *daemon.Job, digest string) (*layout.Dir, error) {
	brought, err := job.Evidence(ctx, pb.JobStep_JOB_STEP_TRANSFER)
	if err != nil {
		return nil, err
	}
	if brought != nil {
		return w.received(ctx, job, brought.GetTransfer().GetJobDir(), digest)
	}
	r, err := w.receivedFrom(ctx, job)
	if err != nil {
		return nil, err
	}
	dirs, err := layout.JobDirs(r, job.ID.String())
	for _, dir := range dirs {
		if got, err := w.received(ctx, job, path.Base(dir), digest); digest != "" && codeOf(err) != pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID {
			return got, err
		}
	}
	return nil, cmp.Or(err, held(pb.ErrorCode_ERROR_CODE_STATE_LOST, "this daemon has no record of the transfer that it is to verify, and no "+
		"job directory with the manifest that the server names"))
}

// expectation is what a manifest of the job must say.
func expectation(job *daemon.Job, digest string) layout.Expect {
	return layout.Expect{Definition: job.Definition, RouteKind: job.Route.GetKind(), ManifestSHA256: digest}
}

// targetResource is the backend's ID of the job's content at the target.
func (w *Worker) targetResource(ctx context.Context, job *daemon.Job) (string, error) {
	switch job.Definition.GetOperation() {
	case pb.JobOperation_JOB_OPERATION_ADOPT:
		return job.Definition.GetSource().GetResourceId(), nil
	case pb.JobOperation_JOB_OPERATION_EVICT:
		return job.Definition.GetEviction().GetTargetCommit().GetResource().GetResourceId(), nil
	}
	e, ok, err := registered(ctx, job)
	if err != nil {
		return "", err
	}
	if !ok || e.State != daemon.Published {
		return "", held(pb.ErrorCode_ERROR_CODE_STATE_LOST, "this daemon does not know under which name its backend holds the content")
	}
	return string(e.Detail), nil
}

// isFolder reports a job on content without a torrent.
func isFolder(job *daemon.Job) bool {
	id := job.Definition.GetSource().GetIdentity()
	return id.GetInfohashV1() == "" && id.GetInfohashV2() == ""
}
