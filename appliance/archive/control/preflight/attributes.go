package preflight

import (
	"fmt"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
)

// published foresees the ownership that the target gives an entry; setting names the key that decides its mode, if any.
func (f *Facts) published(s *File) (o folder.Ownership, setting string) {
	if f.restoresWithoutModes() {
		return o, ""
	}
	return folder.Published(f.contentRoot().GetPublishing(), s.folderKind(), s.Ownership)
}

// mayChange reports whether the target can set mode and time of an entry that it has.
func (f *Facts) mayChange(t *File) bool {
	return folder.MayChange(f.contentRoot().GetPublishing(), t.Ownership)
}

// closedTo reports whether a directory of another user has a mode that keeps a daemon from writing into it.
func (f *File) closedTo(p *pb.Publishing) bool {
	o, write := f.Ownership, uint32(0o002)
	if slices.Contains(p.GetGids(), o.GID) {
		write = 0o020
	}
	return f.Kind == kindDirectory && o.Known && p.GetKeepsModes() && !p.GetSetsOwner() && o.UID != p.GetUid() && o.Mode&write == 0
}

// attributesDiffer reports whether t lacks a mode, owner, time or extended attribute of s that the target can keep.
func (f *Facts) attributesDiffer(s, t *File) bool {
	if f.restoresWithoutModes() {
		return false
	}
	p := f.contentRoot().GetPublishing()
	return folder.TimesDiffer(s.Mtime, t.Mtime, p.GetKeepsModes()) ||
		folder.OwnershipDiffers(p, s.folderKind(), s.Ownership, t.Ownership) || f.xattrsDiffer(s, t)
}

// sourceAttributes is the folder.AttributeSum of a source whose attributes the job gives to all of its copy; "" for any other job.
func (f *Facts) sourceAttributes() string {
	c := f.compared
	whole := c == nil || f.Refresh && c.deferred == 0
	if f.mirror == nil || !whole || f.deferred > 0 || !f.Choice.everything() {
		return ""
	}
	sum := folder.NewAttributeSum(f.Ignore)
	for s := range f.SourceTree.entries {
		if s.Kind != kindUncarried && !s.captured() {
			sum.Add(folder.Below(s.Path), s.other(), folder.Attributes{Mtime: s.Mtime, Ownership: s.Ownership, LinkGroup: s.LinkGroup})
		}
	}
	return sum.String()
}

// keepsFiles reports a refresh after which the copy has the same files, with the same content.
func (f *Facts) keepsFiles() bool {
	c := f.compared
	if !f.Refresh || c.deferred+f.deferred > 0 || slices.ContainsFunc(c.gone, func(t *File) bool { return !t.other() }) {
		return false
	}
	for s := range f.requestedFiles {
		if !sameContent(s, c.at.get(s.Path)) {
			return false
		}
	}
	return true
}

// modeWarning tells of a file whose mode will be another at the target.
func (f *Facts) modeWarning(s *File) string {
	o, setting := f.published(s)
	if !o.Known || o.Mode == s.Ownership.Mode {
		return ""
	}
	text := fmt.Sprintf("mode %04o becomes %04o", s.Ownership.Mode, o.Mode)
	if setting != "" {
		text += " (" + setting + ")"
	}
	return text
}
