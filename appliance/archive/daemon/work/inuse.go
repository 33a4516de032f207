package work

import (
	"path"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/folder"
)

func isCaptured(f *pb.FileEntry) bool { return f.GetNote() == folder.NoteCaptured }

func fileInUse(name, consequence string) error {
	return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, name+" is in use, so "+consequence+"; stop the program that has it open and try again",
		"path", name)
}

// notInUse keeps a repair or restore from replacing a file under a program, which would go on writing to the old one.
func (m *build) notInUse(name string) error {
	if !isFolder(m.job) || live(m.job) {
		return nil
	}
	database, isCompanion := folder.DatabaseOf(name)
	if m.to.InUse(name) || isCompanion && m.to.InUse(database) {
		return fileInUse(name, "nothing was replaced")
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
	if err := s.unstage(f); err != nil {
		return err
	}
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, f.GetPath()+" is in use, and has changed since the preview", "path", f.GetPath())
}

func (s *staging) unstage(f *pb.ManifestFile) error {
	if f.GetPayload() == "" {
		return nil
	}
	s.fill(f, "", 0, 0, 0)
	return s.root.Unlink(path.Join(s.dir, f.GetPayload()))
}

// omittedUnits returns whether a file was omitted, or another part of its database.
func omittedUnits(m *pb.TransferManifest) func(path string) bool {
	units := map[string]bool{}
	for _, f := range m.GetFiles() {
		if omitted(f) {
			database, _ := folder.DatabaseOf(f.GetPath())
			units[database] = true
		}
	}
	return func(path string) bool {
		database, _ := folder.DatabaseOf(path)
		return units[database]
	}
}

// omitWholeUnits keeps a database from arriving in another state than its WAL or journal.
func (s *staging) omitWholeUnits() error {
	incomplete := omittedUnits(s.manifest)
	for _, f := range s.manifest.Files {
		if omitted(f) || !incomplete(f.GetPath()) {
			continue
		}
		if f.GetLinkGroup() != 0 || f.GetKind() != pb.FileKind_FILE_KIND_REGULAR { // such an entry cannot be omitted alone
			return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the database of "+f.GetPath()+" has changed since the preview", "path", f.GetPath())
		}
		if err := s.unstage(f); err != nil {
			return err
		}
		s.omit(f)
	}
	return nil
}
