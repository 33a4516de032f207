package folder

import (
	"cmp"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
)

const (
	setUID = 0o4000
	setGID = 0o2000
)

// Ownership is whose an entry is and who may use it.
type Ownership struct {
	Mode, UID, GID uint32
	Known          bool
}

// Attributes are what an entry has beside its content.
type Attributes struct {
	Mtime int64 // microseconds since 1970; 0: not known
	Ownership
	LinkGroup, Links uint32 // as in pb.FileEntry
}

// AttributesOf reads those of an entry of a content tree.
func AttributesOf(e *pb.FileEntry) Attributes {
	a := Attributes{LinkGroup: e.GetLinkGroup(), Links: e.GetLinkCount()}
	if o := e.GetOwnership(); o != nil {
		a.Ownership = Ownership{o.GetMode(), o.GetUid(), o.GetGid(), true}
	}
	if e.GetMtime() != nil {
		a.Mtime = cmp.Or(e.GetMtime().AsTime().UnixMicro(), 1) // the start of 1970 is a known date
	}
	return a
}

// Published foresees the ownership that a root gives an entry; setting names the key that decides its mode, if any.
func Published(p *pb.Publishing, kind Kind, source Ownership) (o Ownership, setting string) {
	if o = source; !o.Known || !p.GetKeepsModes() {
		return Ownership{}, ""
	}
	if !p.GetSetsOwner() {
		o.UID = p.GetUid()
	}
	if gids := p.GetGids(); len(gids) > 0 && (p.GetFixedGroup() || !p.GetSetsOwner() && !slices.Contains(gids, o.GID)) {
		o.GID = gids[0]
	}
	switch {
	case kind == Symlink:
	case kind == Regular && p.GetFileMode() != 0:
		o.Mode, setting = p.GetFileMode()&0o777, "publish.file_mode"
		if source.Mode&0o100 != 0 {
			o.Mode |= o.Mode & 0o444 >> 2 // a program stays one
		}
	case kind == Directory && p.GetDirectoryMode() != 0:
		o.Mode, setting = p.GetDirectoryMode(), "publish.directory_mode"
	case kind == Directory:
		if !p.GetSetsOwner() {
			o.Mode |= 0o500
		}
	default:
		if o.UID != source.UID {
			o.Mode &^= setUID
		}
		if o.GID != source.GID {
			o.Mode &^= setGID
		}
		if !p.GetSetsOwner() {
			o.Mode |= 0o400
		}
	}
	return o, setting
}

// MayChange reports whether the daemon of a root can set mode and time of an entry that it has.
func MayChange(p *pb.Publishing, o Ownership) bool {
	return !p.GetKeepsModes() || p.GetSetsOwner() || o.UID == p.GetUid()
}

// OwnershipDiffers reports whether a copy lacks a mode or owner of its source that its root can keep.
func OwnershipDiffers(p *pb.Publishing, kind Kind, source, have Ownership) bool {
	want, setting := Published(p, kind, source)
	if setting != "" && kind == Directory {
		want.Mode |= have.Mode & setGID // inherited
	}
	// A group that cannot be kept is whatever the directory above hands down.
	return want.Known && have.Known && (kind != Symlink && want.Mode != have.Mode || p.GetSetsOwner() && want.UID != have.UID ||
		(p.GetFixedGroup() || want.GID == source.GID) && want.GID != have.GID)
}

// fatEpoch is a day after 1980 began, in Unix microseconds. FAT and exFAT hold no earlier date, and count in local time.
const fatEpoch = (315_532_800 + 24*60*60) * 1e6

// TimesDiffer compares two mtimes in microseconds. The target's own shows how coarse its file system may be.
func TimesDiffer(source, target int64, keepsModes bool) bool {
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
