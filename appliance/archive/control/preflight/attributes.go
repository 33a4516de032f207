package preflight

import (
	"fmt"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
)

const (
	setUID = 0o4000
	setGID = 0o2000
)

// ownership is whose an entry is and who may use it.
type ownership struct {
	mode, uid, gid uint32
	known          bool
}

// published foresees the ownership that the target gives an entry; setting names the key that decides its mode, if any.
func (f *Facts) published(s *File) (o ownership, setting string) {
	p := f.contentRoot().GetPublishing()
	if o = s.Ownership; !f.WithTree || !o.known || !p.GetKeepsModes() || f.restoresWithoutModes() {
		return ownership{}, ""
	}
	if !p.GetSetsOwner() {
		o.uid = p.GetUid()
	}
	if gids := p.GetGids(); len(gids) > 0 && (p.GetFixedGroup() || !p.GetSetsOwner() && !slices.Contains(gids, o.gid)) {
		o.gid = gids[0]
	}
	switch {
	case s.Kind == kindSymlink:
	case s.Kind == kindRegular && p.GetFileMode() != 0:
		o.mode, setting = p.GetFileMode()&0o777, "publish.file_mode"
		if s.Ownership.mode&0o100 != 0 {
			o.mode |= o.mode & 0o444 >> 2 // a program stays one
		}
	case s.Kind == kindDirectory && p.GetDirectoryMode() != 0:
		o.mode, setting = p.GetDirectoryMode(), "publish.directory_mode"
	case s.Kind == kindDirectory:
		if !p.GetSetsOwner() {
			o.mode |= 0o500
		}
	default:
		if o.uid != s.Ownership.uid {
			o.mode &^= setUID
		}
		if o.gid != s.Ownership.gid {
			o.mode &^= setGID
		}
		if !p.GetSetsOwner() {
			o.mode |= 0o400
		}
	}
	return o, setting
}

// mayChange reports whether the target can set mode and time of an entry that it has.
func (f *Facts) mayChange(t *File) bool {
	p := f.contentRoot().GetPublishing()
	return !p.GetKeepsModes() || p.GetSetsOwner() || t.Ownership.uid == p.GetUid()
}

// closedTo reports whether a directory of another user has a mode that keeps a daemon from writing into it.
func (f *File) closedTo(p *pb.Publishing) bool {
	o, write := f.Ownership, uint32(0o002)
	if slices.Contains(p.GetGids(), o.gid) {
		write = 0o020
	}
	return f.Kind == kindDirectory && o.known && p.GetKeepsModes() && !p.GetSetsOwner() && o.uid != p.GetUid() && o.mode&write == 0
}

// fatEpoch is a day after 1980 began, in Unix microseconds. FAT and exFAT hold no earlier date, and count in local time.
const fatEpoch = (315_532_800 + 24*60*60) * 1e6

// timesDiffer compares two mtimes in microseconds. The target's own shows how coarse its file system may be.
func timesDiffer(source, target int64, keepsModes bool) bool {
	if source == 0 || target == 0 || !keepsModes && source < fatEpoch && target <= fatEpoch {
		return false
	}
	step := time.Microsecond
	switch {
	case !keepsModes:
		step = 2 * time.Second // FAT
	case target%2e6 == 0 && source%1e6 != 0 && source > target:
		step = 2 * time.Second // FAT below a layer that keeps modes; between whole seconds, an edit is likelier
	case target%1e6 == 0:
		step = time.Second
	case target%1e4 == 0:
		step = 10 * time.Millisecond // exFAT
	}
	return max(source-target, target-source) >= step.Microseconds()
}

// attributesDiffer reports whether t lacks a mode, owner or time of s that the target can keep.
func (f *Facts) attributesDiffer(s, t *File) bool {
	if f.restoresWithoutModes() {
		return false
	}
	p := f.contentRoot().GetPublishing()
	if timesDiffer(s.Mtime, t.Mtime, p.GetKeepsModes()) {
		return true
	}
	want, setting := f.published(s)
	have := t.Ownership
	if setting != "" && s.Kind == kindDirectory {
		want.mode |= have.mode & setGID // inherited
	}
	// A group that cannot be kept is whatever the directory above hands down.
	return want.known && have.known && (s.Kind != kindSymlink && want.mode != have.mode || p.GetSetsOwner() && want.uid != have.uid ||
		(p.GetFixedGroup() || want.gid == s.Ownership.gid) && want.gid != have.gid)
}

// modeWarning tells of a file whose mode will be another at the target.
func (f *Facts) modeWarning(s *File) string {
	o, setting := f.published(s)
	if !o.known || o.mode == s.Ownership.mode {
		return ""
	}
	text := fmt.Sprintf("mode %04o becomes %04o", s.Ownership.mode, o.mode)
	if setting != "" {
		text += " (" + setting + ")"
	}
	return text
}
