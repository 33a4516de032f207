package work

import (
	"context"
	"path"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/versions"
)

// The copy of a folder follows a rename at its source by one rename after the commit record, so there is nothing to roll back.

// renameEntry names the journal entry that has the folder's old name in TempName: the backend forgets it with the rename.
const renameEntry = ".rename"

func renames(job *daemon.Job) bool { return job.Definition.GetTree().GetRenameTo() != "" }

// prepareRename is VERIFY of a rename. It reads nothing, since no file changes.
func (w *Worker) prepareRename(ctx context.Context, t *daemon.Task) (*pb.VerifyEvidence, error) {
	tree, err := w.treeOf(ctx, t, t.Job.Definition.GetSource().GetResourceId())
	if err != nil {
		return nil, err
	}
	if tree.Header.GetTorrent() != nil || tree.Files.Len() == 0 || len(tree.Header.GetSharedWith()) > 0 || tree.HoldsOthers {
		return nil, failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "only a folder whose files no torrent uses can be renamed")
	}
	old := path.Join(tree.Location.Dir, top(tree.Files.Entry(0).GetPath()))
	return &pb.VerifyEvidence{}, t.Job.Journal.Put(ctx, daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_VERIFY, Index: thing,
		RootID: tree.Location.RootID, Name: renameEntry, TempName: old, State: daemon.Intent})
}

// commitRename is COMMIT of a rename.
func (w *Worker) commitRename(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	e, known, err := t.Job.Journal.Get(ctx, pb.JobStep_JOB_STEP_VERIFY, thing, renameEntry)
	if err != nil {
		return nil, err
	}
	if !known {
		return nil, held(pb.ErrorCode_ERROR_CODE_STATE_LOST, "this daemon has no record of the folder that it was to rename")
	}
	root, rootID, err := w.contentRoot(t.Job)
	if err != nil {
		return nil, err
	}
	name := t.Job.Definition.GetTree().GetRenameTo()
	from, to := e.TempName, finalName(t.Job, name)
	record := t.Job.Record
	if record == nil {
		if err := t.Confirmed(ctx); err != nil {
			return nil, err
		}
		if err := mayRename(root, from, to); err != nil {
			return nil, err
		}
		record = &daemon.CommitRecord{CommitID: uuid.New(), Step: pb.JobStep_JOB_STEP_COMMIT,
			VerifyEvidenceSHA256: t.Execute.GetCommit().GetVerifyEvidenceSha256()}
	}
	w.o.Reached("commit: before the record")
	if err := t.Commit(ctx, *record); err != nil {
		return nil, err
	}
	w.o.Reached("commit: after the record")
	if err := renameOnce(root, from, to, path.Join(beneath.ControlDir, "renamed-"+t.Job.ID.String())); err != nil {
		return nil, err
	}
	w.o.Reached("commit: renamed")
	if err := versions.Rename(ctx, root, from, to); err != nil {
		return nil, err
	}
	if err := versions.LogRename(root, t.Job.ID.String(), from, to, w.logTime(t.Job)); err != nil {
		return nil, err
	}
	// The origins only serve restores, and control records the new name's anew. A full disk must not hold the commit up for them.
	_ = versions.RenameOrigin(root, from, to, w.o.Clock.Now())
	at := backend.Location{RootID: rootID, Dir: t.Job.Definition.GetDestination().GetRelativeDir()}
	id, err := w.o.Backend.AddStopped(ctx, backend.Addition{Name: name, Location: at})
	if err != nil {
		return nil, err
	}
	tree, err := w.treeOf(ctx, t, id)
	if err == nil && w.o.Readings != nil {
		err = w.o.Readings.Renamed(ctx, t.Job.Definition.GetSource().GetResourceId(), tree)
	}
	if err != nil {
		return nil, err
	}
	ref := tree.Header.GetResource()
	ref.ClientId = t.Job.ClientID.String()
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Commit{Commit: &pb.CommitEvidence{CommitId: record.CommitID.String(),
		JobId: t.Job.ID.String(), ClientId: ref.ClientId, VerifyEvidenceSha256: record.VerifyEvidenceSHA256, Resource: ref,
		ContentRevision: tree.Header.GetContentRevision(), ActivatedAt: timestamppb.New(w.o.Clock.Now()),
		ActivationState: tree.Header.GetBackendState()}}}, nil
}

func mayRename(root *beneath.Root, from, to string) error {
	if _, err := root.Lstat(from); err != nil {
		return err
	}
	_, taken, err := found(root, to)
	if taken && respells(from, to) { // the name may lead to the folder itself
		taken = false
		err = root.ReadDir(path.Dir(to), func(e beneath.Entry) error {
			taken = taken || e.Name == path.Base(to)
			return nil
		})
	}
	if taken {
		return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, to+" exists already, so "+from+" was not renamed", "path", to)
	}
	return err
}

// respells reports two names that differ only in letter case or normal form, which some file systems take for one.
func respells(from, to string) bool { return pathrule.Fold(from, nil) == pathrule.Fold(to, nil) }

// renameOnce finishes what an earlier call has begun. A new spelling takes a detour where the old one takes its place.
func renameOnce(root *beneath.Root, from, to, detour string) error {
	_ = root.Rmdir(detour) // an empty one is the claim of an interrupted RenameDir
	_, detoured, err := found(root, detour)
	if err != nil {
		return err
	}
	_, taken, err := found(root, to)
	if err == nil && taken && !detoured && respells(from, to) {
		detoured, err = true, renameIfThere(root, from, detour)
	}
	if err != nil {
		return err
	}
	if detoured {
		from = detour
	}
	return renameIfThere(root, from, to)
}

func renameIfThere(root *beneath.Root, from, to string) error {
	_, there, err := found(root, from)
	if there {
		_ = root.Rmdir(to) // an empty one is the claim of an interrupted call
		err = root.RenameDir(from, to)
	}
	if err == nil {
		_, err = root.SyncDir(path.Dir(to))
	}
	return err
}
