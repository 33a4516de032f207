package work

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"path"
	"strconv"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/xattr"
)

// stage makes the job directory in the outbox (archive 3.2, 7.1, 7.3). Every requested inode is read once, unless the backend has
// hashed it as it is; those that the target lacks are linked, cloned or copied under neutral names; manifest and marker come last.
// The source's content is only read. What an earlier call has left is removed, so only the directory itself is journaled.
func (w *Worker) stage(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	s := &staging{w: w, t: t, job: t.Job, linked: w.inodes(), dir: layout.JobDir(t.Job.ID.String(), t.Execute.GetStepAttempt())}
	discard := func() error { return w.removeTrees(ctx, t.Job, s.dir, pb.JobStep_JOB_STEP_STAGE) }
	if err := discard(); err != nil {
		return nil, err
	}
	staged, err := s.run(ctx)
	if err != nil && !ended(ctx, err) {
		err = afterwards(err, discard()) // archive 9 row 2
	}
	if err == nil {
		w.o.Reached("stage: complete")
	}
	if wake := w.wake(ctx, t.Job); err == nil && wake != nil {
		err = wake
	}
	if err != nil {
		return nil, err
	}
	return s.evidence(staged), nil
}

// staging is one run of STAGE.
type staging struct {
	w        *Worker
	t        *daemon.Task
	job      *daemon.Job
	root     *beneath.Root // outbox
	dir      string
	tree     *backend.Tree
	content  *beneath.Root
	manifest *pb.TransferManifest
	meter    *meter
	linked   *inodes
	flusher  *beneath.Flusher            // nil: each file is flushed
	firsts   map[uint32]*pb.ManifestFile // of each link group: the one member that is read
	place    map[uint32]int              // in the tree, by the index of each requested file
	copied   map[uint32]bool             // see inUse
	date     *timestamppb.Timestamp      // see oldest
}

func (s *staging) run(ctx context.Context) (*layout.Dir, error) {
	for _, part := range []func(context.Context) error{s.source, s.makeDir, s.describe, s.noteSent, s.files, s.artifacts, s.stillAsListed} {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(s.asHashed(), s.root.SyncChanges(ctx)); err != nil {
		return nil, err
	}
	s.finish()
	s.w.o.Reached("stage: before the manifest")
	return layout.Seal(s.root, s.manifest, s.w.o.Clock.Now())
}

func (s *staging) makeDir(ctx context.Context) (err error) {
	id := s.job.Route.GetSource().GetRootId()
	if s.root, err = s.w.root(id, "outbox root of the route"); err != nil {
		return err
	}
	return s.w.makeTree(ctx, s.job, pb.JobStep_JOB_STEP_STAGE, s.root, id, s.dir)
}

// stillAsListed makes sure that nothing of the tree changed while it was read, and that nobody began to work on it (archive 9 rows
// 17 and 19).
func (s *staging) stillAsListed(ctx context.Context) error {
	if live(s.job) { // each file was checked as it was staged, and the others may change
		return nil
	}
	again, err := s.w.treeOf(ctx, s.t, s.job.Definition.GetSource().GetResourceId())
	if err != nil {
		return err
	}
	if err := restful(again.Header.GetBackendState()); err != nil {
		return err
	}
	if again.Header.GetContentRevision() != s.tree.Header.GetContentRevision() {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content changed while it was staged"+touched(again)+"; make a new preview")
	}
	return s.asPreviewed(again)
}

// source looks at the content before anything is made.
func (s *staging) source(ctx context.Context) error {
	id := s.job.Definition.GetSource().GetResourceId()
	tree, err := s.w.treeOf(ctx, s.t, id)
	if err != nil {
		return err
	}
	if err := restful(tree.Header.GetBackendState()); err != nil {
		return err
	}
	want := requestedSet(s.job)
	complete := true
	for i := range tree.Files.Len() {
		f := tree.Files.Entry(i)
		whole := f.GetCompletedBytes() == f.GetLogicalBytes()
		complete = complete && (whole || f.GetKind() == pb.FileKind_FILE_KIND_PADDING)
		// The source of a repair may have bad pieces of its own. The target proves the files that it takes.
		if want.Contains(f.GetIndex()) && !whole && !(mends(s.job) && tree.Header.GetMetainfoAvailable()) {
			return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, fmt.Sprintf("%s is not complete at the source", f.GetPath()), "path", f.GetPath(),
				"expected", strconv.FormatUint(f.GetLogicalBytes(), 10), "found", strconv.FormatUint(f.GetCompletedBytes(), 10))
		}
	}
	if !complete || s.job.Definition.GetPolicies().GetQuiesce() == pb.QuiescePolicy_QUIESCE_POLICY_ALWAYS {
		if err := s.w.quiesce(ctx, s.job, id, tree.Header.GetBackendState()); err != nil {
			return err
		}
		if tree, err = s.w.treeOf(ctx, s.t, id); err != nil {
			return err
		}
	}
	if want := s.t.Execute.GetStage().GetExpectedContentRevision(); tree.Header.GetContentRevision() != want {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content has changed since the preview"+touched(tree)+"; make a new one", "expected", want,
			"found", tree.Header.GetContentRevision())
	}
	if err := s.asPreviewed(tree); err != nil {
		return err
	}
	s.tree = tree
	s.content, err = s.w.root(tree.Location.RootID, "content root of the resource")
	return err
}

// asPreviewed refuses a tree of which the job would lose something that its preview did not name.
func (s *staging) asPreviewed(tree *backend.Tree) error {
	want, got := s.job.Definition.GetTree().GetSourceShapeRevision(), tree.Header.GetShapeRevision()
	if want == "" || got == want {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "directories, links, modes, owners or special files of the content have changed since "+
		"the preview; make a new one", "expected", want, "found", got)
}

// defaults are the policies of a definition that leaves them open.
var defaults = archive.DefaultPolicies()

// dataOf estimates the bytes of a file that are no holes, for progress alone: the files are not opened yet.
func dataOf(f *pb.FileEntry) uint64 {
	if f.GetSparse() {
		return min(f.GetAllocatedBytes(), f.GetLogicalBytes())
	}
	return f.GetLogicalBytes()
}

// restful refuses content that its backend is at work on.
func restful(state pb.BackendState) error {
	switch state {
	case pb.BackendState_BACKEND_STATE_CHECKING, pb.BackendState_BACKEND_STATE_MOVING, pb.BackendState_BACKEND_STATE_DOWNLOADING,
		pb.BackendState_BACKEND_STATE_ERROR:
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "the backend is busy with the content, or reports an error", "state", state.String())
	}
	return nil
}

// files stages the payload, or only digests what the target has.
func (s *staging) files(ctx context.Context) error {
	s.copied = s.inUse()
	methods := s.job.Definition.GetPolicies().GetStageMethods()
	if len(methods) == 0 {
		methods = defaults.GetStageMethods()
	}
	s.w.o.Reached("stage: intent")
	s.flusher = s.root.FlusherFor(s.dir, len(s.manifest.Files))
	defer s.flusher.Close()
	for _, f := range s.manifest.Files {
		if first := s.firsts[f.GetLinkGroup()]; first != nil && first != f {
			f.Sha256, f.AllocatedBytes, f.DataExtents, f.Sparse = first.Sha256, first.AllocatedBytes, first.DataExtents, first.Sparse
		} else if f.GetKind() == pb.FileKind_FILE_KIND_REGULAR {
			if err := s.one(ctx, f, s.place[f.GetIndex()], methods); err != nil {
				return err
			}
		}
		s.meter.file(f.GetLogicalBytes(), f.GetAllocatedBytes())
	}
	s.w.o.Reached("stage: effect")
	return cmp.Or(s.flusher.Flush(), s.linked.flush(ctx))
}

func (s *staging) one(ctx context.Context, f *pb.ManifestFile, place int, methods []pb.MaterializeMethod) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	disk := s.tree.Files.DiskPath(place)
	o := copyfile.Options{Limit: s.w.o.Read, Progress: s.meter.within, SkipFlush: s.flusher != nil, Check: func(st beneath.Stat) error {
		if s.tree.State != nil && st.MtimeNS != s.tree.State(place).MtimeNS && uint64(st.Size) == f.GetLogicalBytes() {
			return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, f.GetPath()+" has changed since the preview", "path", f.GetPath())
		}
		if uint64(st.Size) != f.GetLogicalBytes() {
			return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s has %d bytes, the preview says %d", f.GetPath(), st.Size, f.GetLogicalBytes()),
				"path", f.GetPath())
		}
		return nil
	}}
	if source := f.GetOwnership(); source != nil {
		// A target on this file system can then link the copy as it is. The job directory keeps other users out.
		o.Mode = xattr.Of(source).Narrow(fs.FileMode(source.GetMode()).Perm()) | 0o400
		o.Dress = func() error {
			keeping := Worker{o: Options{Group: -1}, account: s.w.account} // the configured group is for what this daemon publishes
			_, err := keeping.own(s.root, path.Join(s.dir, f.GetPayload()), source)
			return err
		}
	}
	var r copyfile.Result
	var err error
	name := path.Join(s.dir, f.GetPayload())
	open := live(s.job) && s.content.InUse(disk)
	o.SkipDigest = !open && s.asHashedBefore(place)
	if s.copied[f.GetIndex()] || open && f.GetLogicalBytes() <= maxInUseBytes {
		methods = copying(methods)
	}
	switch {
	case o.SkipDigest && f.GetPayload() == "":
		r.Data = int64(dataOf(s.tree.Files.Entry(place)))
	case f.GetLogicalBytes() == 0 && neverMade(s.tree.Files.Entry(place)):
		r, err = s.empty(f)
	case f.GetPayload() == "":
		r, err = copyfile.Digest(ctx, s.content, disk, o)
	default:
		r, err = copyfile.Place(ctx, s.content, disk, s.root, name, methods, o)
	}
	if err != nil {
		return err
	}
	if r.Method == pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK {
		// The link changed nothing but the inode's time of change, which is part of the cache's key.
		if err := s.linked.changed(ctx, r.Source, r.Target); err != nil {
			return err
		}
	}
	if o.SkipDigest && !r.Digested {
		r.SHA256, _ = s.tree.Digest(place)
	}
	f.Sha256, f.StageMethod, f.AllocatedBytes, f.DataExtents = hex.EncodeToString(r.SHA256[:]), r.Method, uint64(r.Data), r.Extents
	f.Sparse = f.AllocatedBytes < f.LogicalBytes
	return s.notMapped(f, place)
}

// artifacts adds the torrent file, which may hold a private announce key and so is for its owner alone.
func (s *staging) artifacts(ctx context.Context) error {
	if !s.tree.Header.GetMetainfoAvailable() {
		return nil
	}
	metainfo, err := s.w.o.Backend.Metainfo(ctx, s.job.Definition.GetSource().GetResourceId())
	if err != nil {
		return err
	}
	if err := s.root.WriteFile(layout.OnDisk(s.root, s.dir, layout.Metainfo), metainfo); err != nil {
		return err
	}
	meta, err := torrent.Parse(metainfo)
	if err != nil {
		return err
	}
	s.manifest.Fingerprints.InfoSha256 = hex.EncodeToString(meta.InfoSHA256[:])
	s.manifest.Artifacts = append(s.manifest.Artifacts, &pb.ManifestArtifact{Kind: pb.ArtifactKind_ARTIFACT_KIND_METAINFO, Payload: layout.Metainfo,
		Bytes: uint64(len(metainfo)), Sha256: fmt.Sprintf("%x", sha256.Sum256(metainfo))})
	return s.fragments(ctx, meta)
}

func (s *staging) evidence(staged *layout.Dir) *pb.StepEvidence {
	t := s.manifest.GetTotals()
	e := &pb.StageEvidence{JobDir: path.Base(s.dir), ManifestSha256: staged.SHA256, ManifestBytes: staged.Bytes, PayloadFiles: t.GetPayloadFiles(),
		PayloadLogicalBytes: t.GetPayloadLogicalBytes(), PayloadAllocatedBytes: t.GetPayloadAllocatedBytes(), Methods: map[string]uint32{},
		ContentRevision: s.manifest.GetSource().GetContentRevision()}
	for _, f := range s.manifest.Files {
		if f.GetPayload() != "" {
			e.Methods[methodName(f.GetStageMethod())]++
		}
	}
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Stage{Stage: e}}
}
