package work

import (
	"context"
	"io/fs"
	"os"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
)

func restoresVersions(job *daemon.Job) bool {
	return archive.IsAsOf(job.Definition.GetSource().GetResourceId())
}

// omitMountModes keeps modes and owners out of a restore if they are only the mount options of the disk.
func (s *staging) omitMountModes(ctx context.Context) {
	if !restoresVersions(s.job) {
		return
	}
	disk, err := s.content.Probe(ctx)
	if err != nil || disk.KeepsModes { // a read-only disk cannot be probed, and can still be restored from
		return
	}
	for _, f := range s.manifest.Files {
		f.Ownership = nil
	}
}

// modeless reports a manifest that omitMountModes has changed. Its directories have an ownership only because the format requires one.
func modeless(job *daemon.Job, m *pb.TransferManifest) bool {
	return restoresVersions(job) && len(m.GetFiles()) > 0 &&
		!slices.ContainsFunc(m.GetFiles(), func(f *pb.ManifestFile) bool { return f.GetOwnership() != nil })
}

// keepModes completes a modeless manifest from the destination. A new entry gets the default mode and the owner of its directory.
func (m *build) keepModes() error {
	if !modeless(m.job, m.manifest) {
		return nil
	}
	m.manifest = proto.CloneOf(m.manifest)
	dirs := map[string]*pb.Ownership{".": {Uid: m.w.account.uid, Gid: uint32(os.Getegid())}}
	fresh := func(name string, mode fs.FileMode) *pb.Ownership {
		parent := dirs[path.Dir(name)]
		return &pb.Ownership{Mode: uint32(mode.Perm()), Uid: parent.GetUid(), Gid: parent.GetGid()}
	}
	for _, d := range m.manifest.GetDirectories() {
		st, there, err := reached(m.to, finalName(m.job, d.GetPath()))
		if err != nil {
			return err
		}
		d.Ownership = fresh(d.GetPath(), m.w.dirMode())
		if there && st.Mode.IsDir() {
			d.Ownership = &pb.Ownership{Mode: st.UnixMode & 0o7777, Uid: st.UID, Gid: st.GID}
		}
		dirs[d.GetPath()] = d.Ownership
	}
	for _, f := range m.manifest.GetFiles() {
		st, there, err := reached(m.to, m.final(f.GetPath()))
		if err != nil {
			return err
		}
		f.Ownership = fresh(f.GetPath(), m.w.fileMode(false))
		if !there || st.Mode.IsDir() || isLink(st) != (f.GetKind() == pb.FileKind_FILE_KIND_SYMLINK) {
			continue
		}
		f.Ownership = &pb.Ownership{Mode: st.UnixMode & 0o7777, Uid: st.UID, Gid: st.GID}
		if f.GetAction() == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET {
			f.Mtime = timestamppb.New(st.Mtime()) // such a disk rounds times too
		}
	}
	return nil
}
