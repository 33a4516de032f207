package work

import (
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/date"
)

// notInUse keeps a refresh or repair from replacing a file under a program, which would go on writing to the old one.
func (m *build) notInUse(name string) error {
	if !isFolder(m.job) {
		return nil
	}
	database, isCompanion := folder.DatabaseOf(name)
	if m.to.InUse(name) || isCompanion && m.to.InUse(database) {
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, name+" is in use, so nothing was replaced; stop the program that has it open and try again",
			"path", name)
	}
	return nil
}

// notMapped fails for a staged file that has other bytes under its old mtime because a program writes to it, as through mmap.
func (s *staging) notMapped(f *pb.ManifestFile, place int) error {
	folders, ok := s.w.o.Backend.(backend.Folders)
	if !ok || !s.sendsFolder() || f.GetSha256() == s.tree.Files.Entry(place).GetSha256() || !s.content.InUse(s.tree.Files.DiskPath(place)) {
		return nil
	}
	folders.SetAsideMapped(s.job.Definition.GetSource().GetResourceId(), f.GetPath())
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, f.GetPath()+" is in use, and has changed since the preview", "path", f.GetPath())
}

// takeBack follows a step that has moved files into a folder, which the backend may have taken for another program's writes.
func (w *Worker) takeBack(resource string) {
	if folders, ok := w.o.Backend.(backend.Folders); ok {
		folders.TakeBack(resource)
	}
}

// live reports a policy's transfer of a folder, whose owner may go on working in it.
func live(job *daemon.Job) bool { return job.Definition.GetTree().GetLive() }

// A write to a file that was staged as a hard link fails the job, so a live one copies the files that were written last.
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
