package work

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/torrent"
)

// commit makes the target's content count (archive 3.2, 3.7): the record first, durable, then what the backend is
// asked to do, then the evidence. With a record from before it only rolls forward.
func (w *Worker) commit(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	evidence, err := despiteRestart(ctx, w, t, w.commitOnce)
	if err == nil {
		w.o.Reached("commit: checked")
	}
	return evidence, err
}

func (w *Worker) commitOnce(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	if err := w.addAgain(ctx, t.Job); err != nil {
		return nil, err
	}
	want := t.Execute.GetCommit().GetVerifyEvidenceSha256()

	if t.Job.Record == nil {
		// First the wait for control, which may be long, then the checks, so that they are fresh when the record is written.
		if err := t.Confirmed(ctx); err != nil {
			return nil, err
		}
		if err := w.mayCommit(ctx, t, want); err != nil {
			return nil, err
		}
	}
	id := uuid.New()
	if t.Job.Record != nil {
		id = t.Job.Record.CommitID
	}
	w.o.Reached("commit: before the record")
	record := daemon.CommitRecord{CommitID: id, Step: pb.JobStep_JOB_STEP_COMMIT, VerifyEvidenceSHA256: want,
		Action: []byte(t.Job.Definition.GetPolicies().GetActivation().String())}
	if err := t.Commit(ctx, record); err != nil {
		return nil, err
	}
	t.Job.Record = &record // a second run only rolls forward
	w.o.Reached("commit: after the record")
	if err := w.repairInPlace(ctx, t); err != nil {
		return nil, err
	}
	resource, err := w.targetResource(ctx, t.Job)
	if err != nil {
		return nil, err
	}
	reread, err := w.extendSelection(ctx, t.Job, resource)
	if err != nil {
		return nil, err
	}
	var state pb.BackendState
	if !isFolder(t.Job) && t.Job.Definition.GetPolicies().GetActivation() != pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED {
		if state, err = w.o.Backend.Activate(ctx, resource); err != nil {
			return nil, err
		}
	}
	w.o.Reached("commit: active")
	tree, err := w.treeOf(ctx, t, resource)
	if err != nil {
		return nil, err
	}
	if state == pb.BackendState_BACKEND_STATE_UNSPECIFIED {
		state = tree.Header.GetBackendState()
	}
	if state == pb.BackendState_BACKEND_STATE_DOWNLOADING {
		// The backend is never to fetch what is missing: stopped at once, and for a person.
		if err := w.o.Backend.Quiesce(ctx, resource); err != nil {
			return nil, err
		}
		return nil, held(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "the backend began to download after the start; it was stopped at once", "resource_id", resource)
	}
	if err := w.asPlanned(ctx, t.Job, tree, held); err != nil {
		return nil, err
	}
	if extends(t.Job) && tree.Header.GetContentRevision() != reread {
		return nil, failure(pb.ErrorCode_ERROR_CODE_BUSY, "the content has changed since it was read"+touched(tree))
	}
	if err := w.committed(ctx, t.Job, tree); err != nil {
		return nil, err
	}
	ref := tree.Header.GetResource()
	ref.ClientId = t.Job.ClientID.String()
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Commit{Commit: &pb.CommitEvidence{CommitId: id.String(), JobId: t.Job.ID.String(),
		ClientId: t.Job.ClientID.String(), VerifyEvidenceSha256: want, Resource: ref, ContentRevision: tree.Header.GetContentRevision(),
		ActivatedAt: timestamppb.New(w.o.Clock.Now()), ActivationState: state}}}, nil
}

// mayCommit checks what the commit rests on: this daemon's own verification, of the content as it is now.
func (w *Worker) mayCommit(ctx context.Context, t *daemon.Task, want string) error {
	evidence, err := t.Job.Evidence(ctx, pb.JobStep_JOB_STEP_VERIFY)
	if err != nil {
		return err
	}
	if evidence == nil {
		return held(pb.ErrorCode_ERROR_CODE_STATE_LOST, "this daemon has no record of the verification that the commit depends on")
	}
	if got := archive.EvidenceDigest(evidence); got != want {
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "the commit refers to a verification that this daemon did not make",
			"expected", want, "found", got)
	}
	if err := w.notStarted(ctx, t.Job); err != nil {
		return err
	}
	resource, err := w.targetResource(ctx, t.Job)
	if err != nil {
		return err
	}
	tree, err := w.treeOf(ctx, t, resource)
	if err != nil {
		return err
	}
	if err := w.asPlanned(ctx, t.Job, tree, failure); err != nil {
		return err
	}
	if verified := evidence.GetVerify().GetContentRevision(); tree.Header.GetContentRevision() != verified {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content has changed since it was verified"+touched(tree), "expected", verified,
			"found", tree.Header.GetContentRevision())
	}
	return w.mayActivate(ctx, t, resource, tree)
}

// mayActivate checks what starting a torrent needs.
func (w *Worker) mayActivate(ctx context.Context, t *daemon.Task, resource string, tree *backend.Tree) error {
	if isFolder(t.Job) || t.Job.Definition.GetPolicies().GetActivation() == pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED {
		return nil
	}
	if w.o.StartsWhole && tree.Header.GetMetainfoAvailable() {
		if err := w.hasOwnNames(ctx, resource); err != nil {
			return err
		}
	}
	return w.mayStart(t.Job, tree)
}

// hasOwnNames refuses to hand a torrent to a client that watches a folder if that client cannot know the names of its files.
func (w *Worker) hasOwnNames(ctx context.Context, resource string) error {
	raw, err := w.o.Backend.Metainfo(ctx, resource)
	if err != nil {
		return err
	}
	m, err := torrent.Parse(raw)
	if err != nil || !m.NamesReplaced {
		return err
	}
	return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "unsafe file names of the torrent were replaced, so the client that watches library_dir "+
		"would download those files; create the job again with the activation LEAVE_STOPPED")
}

// mayStart refuses to start what the backend could not run without fetching something (archive 3.3):
// pieces that were dropped, or files that are not selected where it cannot leave them out. It is asked before the
// record: afterwards the job could neither go on nor back.
func (w *Worker) mayStart(job *daemon.Job, tree *backend.Tree) error {
	want := requestedSet(job)
	const remedy = "; create the job again with the activation LEAVE_STOPPED"
	for i := range tree.Files.Len() {
		f := tree.Files.Entry(i)
		switch {
		case f.GetKind() != pb.FileKind_FILE_KIND_REGULAR:
		case extends(job) && want.Contains(f.GetIndex()) && !f.GetSelected(): // VERIFY has read it, and the backend has yet to.
		case want.Contains(f.GetIndex()) && f.GetCompletedBytes() != f.GetLogicalBytes():
			return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, fmt.Sprintf("%s shares pieces with files that are not there, and starting it would "+
				"download them%s", f.GetPath(), remedy), "path", f.GetPath())
		case f.GetSelected() && (f.GetCompletedBytes() != f.GetLogicalBytes() || f.GetPresent() == pb.DiskPresence_DISK_PRESENCE_ABSENT):
			return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, fmt.Sprintf("%s is not complete, and starting the content would download it%s",
				f.GetPath(), remedy), "path", f.GetPath())
		case w.o.StartsWhole && tree.Header.GetMetainfoAvailable() && !f.GetSelected():
			return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, fmt.Sprintf("%s is not selected, and starting the content would download it%s",
				f.GetPath(), remedy), "path", f.GetPath())
		}
	}
	return nil
}
