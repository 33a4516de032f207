package preflight

import (
	"path"
	"strings"

	"signalbox/appliance/archive/files/folder"
)

// leadsOut reports a symbolic link whose target is not copied. A job has one folder, but a backup and its restore are about the whole
// directory, so a link to another folder in it loses nothing.
func (f *Facts) leadsOut(s *File) bool {
	x := s.extra()
	if !x.LeadsOut || !f.AsOf && !f.Mirrors {
		return x.LeadsOut
	}
	if !path.IsAbs(x.LinkText) {
		target := path.Join(f.Resource.GetRelativeDir(), path.Dir(s.Path), x.LinkText)
		return strings.HasPrefix(target+"/", "../")
	}
	original := f.sourceRoot()
	if f.AsOf {
		original = f.contentRoot()
	}
	return original.GetPath() == "" || !strings.HasPrefix(path.Clean(x.LinkText)+"/", original.GetPath()+"/")
}

// ownershipBefore is the owner and group to compare with those that an entry gets. In a restore, the copy's own may be only those of
// the account that made it; then what is at the entry's place tells more, or else the directory that is restored into.
func (f *Facts) ownershipBefore(s *File, gets folder.Ownership) folder.Ownership {
	was := s.Ownership
	if !f.AsOf {
		return was
	}
	var there folder.Ownership
	if top, p := f.contentRoot().GetDirectory().GetOwnership(), f.sourceRoot().GetPublishing(); top != nil && p != nil && !p.GetSetsOwner() {
		there = folder.Ownership{Known: true, UID: top.GetUid(), GID: top.GetGid()}
	}
	if f.compared != nil {
		if t := f.compared.at.get(s.Path); t != nil && t.Ownership.Known {
			there = t.Ownership
		}
	}
	if there.Known && there.UID == gets.UID {
		was.UID = there.UID
	}
	if there.Known && there.GID == gets.GID {
		was.GID = there.GID
	}
	return was
}
