package work

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/kit/date"
)

// A live job copies a folder that is in use (archive 10.5). It answers only for its own files.

func live(job *daemon.Job) bool { return job.Definition.GetTree().GetLive() }

// pinned is the tree that the preview of a live job saw; nil for another job, or if the backend no longer has it.
func (w *Worker) pinned(job *daemon.Job, resource string, version backend.Version, use backend.PinUse) *backend.Tree {
	folders, ok := w.o.Backend.(backend.Folders)
	if !ok || !live(job) {
		return nil
	}
	return folders.Pinned(resource, version, use)
}

// pinnedCopy is pinned for the copy that a job refreshes.
func (w *Worker) pinnedCopy(job *daemon.Job, use backend.PinUse) *backend.Tree {
	r := refreshOf(job)
	return w.pinned(job, r.GetResourceId(), backend.Version{Content: r.GetContentRevision(), Shape: r.GetShapeRevision()}, use)
}

// takeBack follows a step that has moved files into a folder, which the backend may have taken for another program's writes.
func (w *Worker) takeBack(resource string) {
	if folders, ok := w.o.Backend.(backend.Folders); ok {
		folders.TakeBack(resource)
	}
}

func omitted(f *pb.ManifestFile) bool { return f.GetAction() == pb.DeltaAction_DELTA_ACTION_OMIT }

// carried are the files of a manifest that the job has not omitted.
func carried(m *pb.TransferManifest) []*pb.ManifestFile {
	if !slices.ContainsFunc(m.GetFiles(), omitted) {
		return m.GetFiles()
	}
	return slices.DeleteFunc(slices.Clone(m.GetFiles()), omitted)
}

// omit leaves out a file that has changed since the preview.
func (s *staging) omit(f *pb.ManifestFile) {
	f.Action, f.Payload, f.Sha256, f.LinkGroup = pb.DeltaAction_DELTA_ACTION_OMIT, "", "", 0
	if folders, ok := s.w.o.Backend.(backend.Folders); ok {
		folders.SetAside(s.job.Definition.GetSource().GetResourceId(), f.GetPath())
	}
}

// omitChanged is for the files that have changed before STAGE began. It must precede the choice of each link group's payload.
func (s *staging) omitChanged() error {
	if !live(s.job) {
		return nil
	}
	for _, f := range s.manifest.Files {
		if f.GetKind() != pb.FileKind_FILE_KIND_REGULAR {
			continue
		}
		place := int(f.GetIndex())
		st, there, err := reached(s.content, s.tree.Files.DiskPath(place))
		if err != nil {
			return err
		}
		if was := s.tree.State(place); !there || !st.Mode.IsRegular() || st.Size != was.Size || st.MtimeNS != was.MtimeNS {
			s.omit(f)
		}
	}
	return nil
}

// changedMeanwhile reports the error of a file that a live job can still omit.
func (s *staging) changedMeanwhile(f *pb.ManifestFile, err error) bool {
	code := codeOf(err)
	return live(s.job) && f.GetLinkGroup() == 0 && (code == pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT || code == pb.ErrorCode_ERROR_CODE_NOT_FOUND)
}

// A write to a file that was staged as a hard link fails the job, so the files that were written last are copied instead.
const (
	inUseFor      = time.Hour
	maxInUse      = 100
	maxInUseBytes = 64 << 20
)

// inUse chooses those files, by index.
func (s *staging) inUse() map[uint32]bool {
	if !live(s.job) {
		return nil
	}
	var recent []*pb.ManifestFile
	since := date.Machine(s.w.o.Clock).Now().Add(-inUseFor)
	for _, f := range s.manifest.Files {
		if f.GetPayload() != "" && f.GetLogicalBytes() <= maxInUseBytes && f.GetMtime().AsTime().After(since) {
			recent = append(recent, f)
		}
	}
	slices.SortFunc(recent, func(a, b *pb.ManifestFile) int { return b.GetMtime().AsTime().Compare(a.GetMtime().AsTime()) })
	chosen, bytes := map[uint32]bool{}, uint64(0)
	for _, f := range recent[:min(len(recent), maxInUse)] {
		bytes += f.GetLogicalBytes()
		if bytes > maxInUseBytes {
			break
		}
		chosen[f.GetIndex()] = true
	}
	return chosen
}

// asHashedBefore reports a file of a folder that nothing has touched since the backend hashed it. STAGE need not read it again:
// VERIFY holds what arrives against that digest.
func (s *staging) asHashedBefore(place int) bool {
	if !s.sendsFolder() || s.tree.State == nil {
		return false
	}
	st, err := s.content.Lstat(s.tree.Files.DiskPath(place))
	return err == nil && hashcache.KeyOf(st) == s.tree.State(place)
}

// stillDelivered stands for the content revision before the commit of a live job: its own files have the digests that VERIFY found.
func stillDelivered(ctx context.Context, job *daemon.Job, tree *backend.Tree) error {
	digests, err := published(ctx, job)
	if err != nil {
		return err
	}
	for i := range tree.Files.Len() {
		name := tree.Files.DiskPath(i)
		want, ours := digests[name]
		if ours && (want == "" || want == digestIn(tree, i, tree.Files.Entry(i))) {
			delete(digests, name)
		}
	}
	for name := range digests {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s has changed since it was verified", name), "path", name)
	}
	return nil
}
