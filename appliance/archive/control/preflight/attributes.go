package preflight

import (
	"fmt"

	"signalbox/appliance/archive/files/folder"
)

// published foresees the ownership that the target gives an entry; setting names the key that decides its mode, if any.
func (f *Facts) published(s *File) (o folder.Ownership, setting string) {
	return folder.Published(f.contentRoot().GetPublishing(), s.folderKind(), s.Ownership)
}

// mayChange reports whether the target can set mode and time of an entry that it has.
func (f *Facts) mayChange(t *File) bool {
	return folder.MayChange(f.contentRoot().GetPublishing(), t.Ownership)
}

// attributesDiffer reports whether t lacks a mode, owner, time or extended attribute of s that the target can keep.
func (f *Facts) attributesDiffer(s, t *File) bool {
	p := f.contentRoot().GetPublishing()
	return folder.TimesDiffer(s.Mtime, t.Mtime, p.GetKeepsModes()) ||
		folder.OwnershipDiffers(p, s.folderKind(), s.Ownership, t.Ownership) || f.xattrsDiffer(s, t)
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
