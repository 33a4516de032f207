package work

import (
	"context"
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
)

// memberFile is where a member of the torrent's group, which arrived earlier, has a file of the job.
type memberFile struct {
	root   *beneath.Root
	name   string
	before beneath.Stat // when this run linked it; zero if it did not
}

// findInMembers finds the files that the job does not carry because another torrent has brought them.
func (m *build) findInMembers(ctx context.Context) error {
	heldBy := m.job.Definition.GetBaseline().GetHeldBy()
	if len(heldBy) == 0 {
		return nil
	}
	byIndex := make(map[uint32]*target, len(m.files))
	for _, f := range m.files {
		if f.file.GetAction() == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET {
			byIndex[f.file.GetIndex()] = f
		}
	}
	for _, member := range heldBy {
		tree, err := m.w.treeOf(ctx, m.t, member.GetResourceId())
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
			continue // settle reports the files that are lacking
		}
		if err != nil {
			return err
		}
		root, err := m.w.root(tree.Location.RootID, "content root of "+member.GetName())
		if err != nil {
			return err
		}
		for index, theirs := range archive.Shared(member) {
			if f := byIndex[index]; f != nil && int(theirs) < tree.Files.Len() {
				f.member = &memberFile{root: root, name: tree.Files.DiskPath(int(theirs))}
				if root == m.to {
					f.twin = f.member.name
				}
			}
		}
	}
	return nil
}

// linkToMember builds a file as a further name of a member's, or as a copy of it where the file system refuses. The digest is
// compared first, so that the error names the file that is wrong.
func (m *build) linkToMember(ctx context.Context, f *target) error {
	from := f.member
	got, err := copyfile.Digest(ctx, from.root, from.name, copyfile.Options{Limit: m.w.o.Read, Progress: m.meter.within})
	if err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if want := digestOf(f.file.GetSha256()); err != nil || want == nil || got.SHA256 != *want {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s was to be linked to %s, which is missing or differs from the source; "+
			"scrub that torrent's copy, then make a new preview", f.final, from.name), "path", from.name)
	}
	err = from.root.Link(from.name, m.to, f.built)
	if m.deferLink(f, err) {
		from.before = got.Source
		return nil
	}
	if beneath.IsUnsupported(err) {
		return m.place(ctx, f, from.root, from.name, copying(m.methods()))
	}
	if err != nil {
		return err
	}
	st, err := m.to.Lstat(f.built)
	if err != nil {
		return err
	}
	from.before = got.Source
	return m.build(f, pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK, st)
}

// keepMembersVerified carries the verification of the members' files over the ctime that linking and publishing gave them. VERIFY
// reads them next, and a rollback would move the ctime again.
func (m *build) keepMembersVerified(ctx context.Context) error {
	linked := m.w.inodes()
	for _, f := range m.files {
		if f.member == nil {
			continue
		}
		if after, err := f.member.root.Lstat(f.member.name); err == nil && after.SameFile(f.member.before) {
			if err := linked.changed(ctx, f.member.before, after); err != nil {
				return err
			}
		}
	}
	return linked.flush(ctx)
}
