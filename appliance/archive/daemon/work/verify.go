package work

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/date"
)

// verify reads every byte once for all digests, then has the backend hold the content, stopped (archive 3.2).
//
// Every level reads every byte: nothing that MATERIALIZE has compared is taken on trust, for a copy is proven by what the
// disk gives back and not by what was written. QUICK and STANDARD are the same here. STRICT has the backend read everything
// by itself as well, so that two readings agree.
func (w *Worker) verify(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	var e *pb.VerifyEvidence
	var err error
	if t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_TRANSFER {
		e, err = despiteRestart(ctx, w, t, w.verifyReceived)
	} else {
		e, err = w.verifyHeld(ctx, t)
	}
	if err != nil {
		return nil, err
	}
	e.FromDisk = e.CacheWarning == ""
	e.Level, e.VerifiedAt = t.Job.Definition.GetPolicies().GetVerifyLevel(), timestamppb.New(w.o.Clock.Now())
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Verify{Verify: e}}, nil
}

// verifyReceived proves what MATERIALIZE has published, by the torrent's own hashes and the manifest's digests.
func (w *Worker) verifyReceived(ctx context.Context, t *daemon.Task) (*pb.VerifyEvidence, error) {
	to, _, err := w.contentRoot(t.Job)
	if err != nil {
		return nil, err
	}
	got, err := w.transferred(ctx, t.Job, t.Execute.GetVerify().GetManifestSha256())
	if err != nil {
		return nil, err
	}
	meta := got.Torrent
	if err := w.restartAdd(ctx, t.Job); err != nil {
		return nil, err
	}
	final, err := w.finalNames(ctx, t.Job, got.Manifest, meta)
	if err != nil {
		return nil, err
	}
	stood, err := w.awaitAge(ctx, final, to, got.Manifest)
	if err != nil {
		return nil, err
	}
	content, name := manifestContent(t.Job, got.Manifest, meta, final)
	files := lying{root: to, dir: t.Job.Definition.GetDestination().GetRelativeDir(), name: name, disk: to.ReadBackOwn(len(got.Manifest.GetFiles()))}
	result, err := w.read(ctx, t, content, files)
	if err != nil {
		return nil, explained(err, got.Manifest)
	}
	for i := range result.Files {
		result.Files[i].Stood = stood[hashcache.KeyOf(result.Files[i].Stat)]
	}
	if explodes(t.Job) {
		if err := w.proveEdges(ctx, t.Job, meta, files, pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, result); err != nil {
			return nil, err
		}
	}
	if err := proveShape(ctx, t.Job, to, got.Manifest, final); err != nil {
		return nil, err
	}
	w.o.Reached("verify: read")
	add := addition(t.Job, got.Manifest, got.Metainfo)
	add.Proven = result
	resource, err := w.register(ctx, t.Job, add)
	if err == nil {
		err = w.rereadAfterAdd(ctx, to, name, result)
	}
	if err != nil {
		return nil, err
	}
	tree, err := w.treeOf(ctx, t, resource)
	if err != nil {
		return nil, err
	}
	e := evidenceOf(result, files.disk)
	e.ManifestSha256 = got.SHA256
	if meta == nil {
		if err := listed(tree, got.Manifest); err != nil {
			return nil, err
		}
	}
	if err := w.confirm(ctx, t, tree, result, meta != nil, e); err != nil {
		return nil, err
	}
	if extends(t.Job) { // The reading of the old selection stays in force until COMMIT.
		return e, nil
	}
	return e, w.verified(ctx, tree, content, result)
}

// awaitAge lets the tick of the file system's clock pass in which MATERIALIZE has touched the files. The backend cannot take
// over a reading that began within it, and would read the file again, or the whole torrent. The keys that it returns tell no
// age, and were seen a whole tick ago.
func (w *Worker) awaitAge(ctx context.Context, final func(string) string, root *beneath.Root, m *pb.TransferManifest) (map[hashcache.Key]bool, error) {
	var young []hashcache.Key
	for _, f := range m.GetFiles() {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		// Of an error the reading tells.
		if st, err := root.Lstat(final(f.GetPath())); err == nil && disk.Youth(hashcache.KeyOf(st), date.Machine(w.o.Clock).Now()) > 0 {
			young = append(young, hashcache.KeyOf(st))
		}
	}
	stood, err := disk.WaitForAge(ctx, w.o.Clock, len(young), func(i int) hashcache.Key { return young[i] })
	if !stood {
		return nil, err
	}
	keys := make(map[hashcache.Key]bool, len(young))
	for _, k := range young {
		keys[k] = true
	}
	return keys, nil
}

// listed compares the backend's list of content without a torrent with the manifest: every file is there, of its kind.
func listed(tree *backend.Tree, m *pb.TransferManifest) error {
	find := tree.Places()
	for _, f := range m.GetFiles() {
		i, there := find(f.GetPath())
		if there {
			e := tree.Files.Entry(i)
			there = e.GetKind() == f.GetKind() && e.GetLogicalBytes() == f.GetLogicalBytes() &&
				(f.GetLinkText() != "" && e.GetLinkText() == f.GetLinkText() || f.GetLinkText() == "" && e.GetSymlinkTarget() == f.GetSymlinkTarget())
		}
		if !there {
			return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, fmt.Sprintf("the backend does not hold %s as it was published", f.GetPath()), "path", f.GetPath())
		}
	}
	return nil
}

// confirm compares the backend's view of the content with the job. The daemon's own reading counts more: it has already
// found everything right when the backend is asked (archive 9 row 33).
//
// Of a torrent of version 1, a file may share pieces with files that are not part of the job; without their bytes the
// pieces cannot be proven, and the backend does not hold the file as complete. A job with partfile mode DROP accepts this,
// and the evidence counts the pieces; whether the content may be started is for COMMIT to say (archive 3.3).
func (w *Worker) confirm(ctx context.Context, t *daemon.Task, tree *backend.Tree, r *verify.Result, indexed bool, e *pb.VerifyEvidence) error {
	want := requestedSet(t.Job)
	for i := range tree.Files.Len() {
		f := tree.Files.Entry(i)
		due := !indexed || want.Contains(f.GetIndex())
		if extends(t.Job) { // The backend confirms the new files in COMMIT, and here that the old ones have lost nothing.
			due = f.GetSelected() && !neverMade(f)
		}
		if f.GetKind() == pb.FileKind_FILE_KIND_PADDING || !due {
			continue
		}
		if f.GetPresent() != pb.DiskPresence_DISK_PRESENCE_FINAL_NAME {
			return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, fmt.Sprintf("the backend does not find %s", f.GetPath()), "path", f.GetPath())
		}
		if f.GetCompletedBytes() == f.GetLogicalBytes() {
			continue
		}
		if !indexed || i >= len(r.Files) || r.Files[i].State != verify.Unproven {
			return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, fmt.Sprintf("the backend does not report %s as complete",
				f.GetPath()), "path", f.GetPath())
		}
		if t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT ||
			t.Job.Definition.GetPolicies().GetPartfileMode() != pb.PartfileMode_PARTFILE_MODE_DROP {
			return failure(pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH, fmt.Sprintf("%s shares a piece with a file that is not there, so "+
				"it cannot be verified in full", f.GetPath()), "path", f.GetPath())
		}
	}
	e.ContentRevision = tree.Header.GetContentRevision()
	if t.Job.Definition.GetPolicies().GetVerifyLevel() == pb.VerifyLevel_VERIFY_LEVEL_STRICT {
		if err := w.second(ctx, t, tree, r, e); err != nil {
			return err
		}
	}
	e.BackendConfirmed = true
	return nil
}

// second is the backend's own reading of everything.
func (w *Worker) second(ctx context.Context, t *daemon.Task, tree *backend.Tree, r *verify.Result, e *pb.VerifyEvidence) error {
	own, err := w.o.Backend.Check(ctx, tree.Header.GetResource().GetResourceId(), following(t))
	if err != nil {
		return err
	}
	if own.Err != nil && !unproven(r) {
		return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, "the backend's own check disagrees: "+backend.Detail(own.Err).GetMessage(),
			"path", backend.Detail(own.Err).GetDetails()["path"])
	}
	if own.ContentRevision != e.ContentRevision {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content changed while the backend read it", "expected", e.ContentRevision,
			"found", own.ContentRevision)
	}
	return nil
}

// unproven reports files that cannot be proven in full.
func unproven(r *verify.Result) bool {
	for i := range r.Files {
		if r.Files[i].State == verify.Unproven {
			return true
		}
	}
	return false
}

// verifyTree is verifyHeld for the content where the tree has it.
func (w *Worker) verifyTree(ctx context.Context, t *daemon.Task, resource string, tree *backend.Tree) (*pb.VerifyEvidence, error) {
	root, err := w.root(tree.Location.RootID, "content root of the resource")
	if err != nil {
		return nil, err
	}
	content, err := w.heldContent(ctx, t.Job, resource, tree)
	if err != nil {
		return nil, err
	}
	files := lyingAt(root, tree).fromDisk(tree.Files.Len())
	result, err := w.read(ctx, t, content, files)
	if err == nil {
		err = syncUnread(ctx, files.disk, tree)
	}
	if err != nil {
		return nil, err
	}
	switch {
	case t.Execute.GetVerify().GetReleased(): // the server compares the released files with the digests that were just proven
	case content.Torrent == nil:
		err = sameTree(t.Job, tree, result)
	case explodes(t.Job) || t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT:
		err = w.proveEdges(ctx, t.Job, content.Torrent, files, pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH, result)
	}
	if err != nil {
		return nil, err
	}
	w.o.Reached("verify: read")
	again, err := w.treeOf(ctx, t, resource)
	if err != nil {
		return nil, err
	}
	if again.Header.GetContentRevision() != tree.Header.GetContentRevision() && !t.Execute.GetVerify().GetReleased() {
		return nil, failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content changed while it was read"+touched(again), "expected",
			tree.Header.GetContentRevision(), "found", again.Header.GetContentRevision())
	}
	if t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT && again.Header.GetDeletedAtLimit() {
		return nil, failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, deletedAtLimit)
	}
	e := evidenceOf(result, files.disk)
	if err := w.confirm(ctx, t, again, result, content.Torrent != nil, e); err != nil {
		return nil, err
	}
	if t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT {
		if err := w.markKept(ctx, t.Job, again); err != nil {
			return nil, err
		}
	}
	if err := w.verified(ctx, again, content, result); err != nil {
		return nil, err
	}
	return e, w.handOver(ctx, t, resource, again)
}

// heldContent says what of a resource is to be proven.
func (w *Worker) heldContent(ctx context.Context, job *daemon.Job, resource string, tree *backend.Tree) (verify.Content, error) {
	// Bytes that rot leave size and times alone, so the backend still has the digest from before: it tells the file.
	content := verify.Content{Want: tree.Digest}
	if !tree.Header.GetMetainfoAvailable() {
		content.Files = make([]verify.Entry, 0, tree.Files.Len())
		for i := range tree.Files.Len() {
			f := tree.Files.Entry(i)
			content.Files = append(content.Files, verify.Entry{Path: f.GetPath(), Bytes: int64(f.GetLogicalBytes()),
				Symlink: f.GetKind() == pb.FileKind_FILE_KIND_SYMLINK})
		}
		return content, nil
	}
	metainfo, err := w.o.Backend.Metainfo(ctx, resource)
	if err != nil {
		return content, err
	}
	if content.Torrent, err = torrent.Parse(metainfo); err != nil {
		return content, err
	}
	want := requestedSet(job)
	content.Selected = func(i int) bool { return want.Contains(uint32(i)) }
	return content, nil
}

// sameTree compares what was read with the identity that the job has for the content: all that proves content without a
// torrent.
func sameTree(job *daemon.Job, tree *backend.Tree, r *verify.Result) error {
	identity := job.Definition.GetSource().GetIdentity()
	if job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT {
		identity = job.Definition.GetEviction().GetTargetCommit().GetResource().GetIdentity()
	}
	want := identity.GetTreeFingerprint()
	if want == "" || undoes(job) { // the definition of an undo names the content that it replaces
		return nil
	}
	fingerprint := torrent.NewTreeFingerprint()
	for i := range tree.Files.Len() {
		f := tree.Files.Entry(i)
		if f.GetKind() == pb.FileKind_FILE_KIND_SYMLINK {
			fingerprint.Symlink(f.GetPath(), archive.LinkIdentity(f.GetSymlinkTarget(), f.GetLinkText()))
		} else {
			fingerprint.File(f.GetPath(), f.GetLogicalBytes(), r.Files[i].SHA256)
		}
	}
	got, err := fingerprint.Sum()
	if err != nil {
		return err
	}
	if got != want || tree.Files.Len() == 0 {
		return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, "the content as read is not the content of the job"+touched(tree), "path",
			tree.Header.GetTouchedLast(), "expected", want, "found", got)
	}
	return nil
}

// read runs the verification.
func (w *Worker) read(ctx context.Context, t *daemon.Task, c verify.Content, open verify.Opener) (*verify.Result, error) {
	r, err := verify.Run(ctx, c, open, verify.Options{BytesPerSecond: w.o.ReadRate, Clock: w.o.Clock, StopAtFirstBad: true,
		Progress: following(t)})
	if err != nil {
		return nil, err
	}
	return r, r.Err(c)
}

func evidenceOf(r *verify.Result, from *beneath.ReadBack) *pb.VerifyEvidence {
	return &pb.VerifyEvidence{FilesChecked: uint32(r.FilesChecked), BytesRead: uint64(r.BytesRead), PiecesChecked: uint32(r.PiecesChecked),
		PiecesGood: uint32(r.PiecesGood), PiecesUnselectedSkipped: uint32(r.PiecesSkipped), CacheWarning: from.Warning()}
}

// manifestContent is what VERIFY reads, and where each file stands.
func manifestContent(job *daemon.Job, m *pb.TransferManifest, meta *torrent.Metainfo, final func(string) string) (verify.Content, func(int) string) {
	if meta == nil {
		var c verify.Content
		files := m.GetFiles()
		for _, f := range files {
			c.Files = append(c.Files, verify.Entry{Path: f.GetPath(), Bytes: int64(f.GetLogicalBytes()), Symlink: f.GetKind() == pb.FileKind_FILE_KIND_SYMLINK})
		}
		c.Want = func(i int) ([32]byte, bool) { return wanted(files[i]) }
		return c, func(i int) string { return final(files[i].GetPath()) }
	}
	byIndex := map[int]*pb.ManifestFile{}
	for _, f := range m.GetFiles() {
		if !keptByRepair(job, m, f) {
			byIndex[int(f.GetIndex())] = f
		}
	}
	set := requestedSet(job)
	return verify.Content{Torrent: meta, Selected: func(i int) bool { return set.Contains(uint32(i)) },
		Want: func(i int) ([32]byte, bool) { return wanted(byIndex[i]) }}, func(i int) string { return final(meta.Files[i].Path) }
}

func wanted(f *pb.ManifestFile) (digest [32]byte, known bool) {
	if d := digestOf(f.GetSha256()); d != nil {
		return *d, true
	}
	return digest, false
}

// explained adds to a mismatch that the bytes may have changed at the source: a payload that was staged or carried as a
// hard link shares its inode (archive 9 row 18).
func explained(err error, m *pb.TransferManifest) error {
	d := detailOf(err)
	if d.GetCode() != pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE {
		return err
	}
	for _, f := range m.GetFiles() {
		if f.GetStageMethod() == pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK && strings.HasSuffix(d.GetDetails()["path"], f.GetPath()) {
			return &daemon.StepError{Detail: valid.Detail(d.GetCode(), "the source changed after it was staged, or the copy did: "+
				d.GetMessage(), "path", d.GetDetails()["path"]), Err: err}
		}
	}
	return err
}
