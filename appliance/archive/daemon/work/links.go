package work

import (
	"context"
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
)

// linkText is what a symbolic link is to say. Those of torrents and of older daemons come with their target alone.
func linkText(f *pb.ManifestFile) string {
	if text := f.GetLinkText(); text != "" {
		return text
	}
	return torrent.LinkText(f.GetPath(), f.GetSymlinkTarget())
}

// symlink makes a symbolic link. It may lead anywhere: package beneath follows none.
func (m *build) symlink(f *target) error {
	if err := m.to.Symlink(linkText(f.file), f.built); err != nil {
		return err
	}
	st, err := m.to.Lstat(f.built)
	if err == nil && f.file.GetOwnership() != nil {
		st, err = m.w.dress(m.to, f.built, f.file.GetOwnership(), f.file.GetMtime())
	}
	if err != nil {
		return err
	}
	return m.build(f, symlinked, st)
}

// offer makes a file that is built or in place the one that the rest of its link group is linked to, unless there is one.
func (m *build) offer(f *target) {
	group := f.file.GetLinkGroup()
	if group != 0 && m.job.Definition.GetTree() != nil && (m.origins[group] == nil || f.file.GetAction() == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET) {
		m.origins[group] = f
	}
}

// hardlink builds a file as one more name of another member of its group, or as a copy of it where the file system refuses.
func (m *build) hardlink(ctx context.Context, f, origin *target) error {
	name := origin.built
	if origin.done {
		name, f.twin = origin.final, origin.final
	} else if origin.deferred {
		name, f.twin = origin.twin, origin.twin
	}
	before, err := m.to.Lstat(name)
	if err != nil {
		return err
	}
	err = m.to.Link(name, m.to, f.built)
	if (origin.deferred || same(origin.entry, before)) && m.deferLink(f, err) {
		return nil
	}
	if beneath.IsUnsupported(err) {
		m.origins[f.file.GetLinkGroup()] = f // the inode may only have as many names as it can have
		return m.place(ctx, f, m.to, name, copying(m.methods()))
	}
	if err != nil {
		return err
	}
	st, err := m.to.Lstat(f.built)
	if err != nil {
		return err
	}
	if !st.Mode.IsRegular() || !same(origin.entry, before) || st.Size != before.Size {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s changed while %s was linked to it; make a new preview",
			origin.final, f.final), "path", origin.final)
	}
	return m.build(f, pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK, st)
}
