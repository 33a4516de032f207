// Package content is one resource as it lies on disk at one time: its files, what reading them has proven, and the tree that tells
// of them. Every backend describes its resources by it.
package content

import (
	"cmp"
	"crypto/sha256"
	"io/fs"
	"path"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
)

// The kinds of entries.
const (
	Regular   = archivepb.FileKind_FILE_KIND_REGULAR
	Padding   = archivepb.FileKind_FILE_KIND_PADDING
	Symlink   = archivepb.FileKind_FILE_KIND_SYMLINK
	Directory = archivepb.FileKind_FILE_KIND_DIRECTORY
	Uncarried = archivepb.FileKind_FILE_KIND_UNCARRIED
)

// State is that of one resource at one time. It belongs to one goroutine until Tree is called, and must not change after that.
type State struct {
	Meta *torrent.Metainfo // nil for a folder
	At   backend.Location
	Root *beneath.Root // nil if the place is not known
	// Files are as in Meta, or else sorted by path. Others are the directories and what cannot be carried.
	Files, Others []*File
	// Partfile is that of a torrent client; zero: none.
	Partfile beneath.Stat

	// Unreadable are the files that a reading found so.
	Unreadable map[hashcache.Key]error
	// Corrected: a reading found other bytes in a file of a folder than the cache had for the same state of it.
	Corrected bool
}

// File is one entry with what the file system says about it.
type File struct {
	Path      string // from the save directory
	Logical   int64
	Good      int64 // bytes that a reading has proven, without those of a client's edges
	Stat      beneath.Stat
	Digest    [sha256.Size]byte
	rare      *Extras
	*InClient // nil unless a torrent client holds the file
	Kind      archivepb.FileKind
	Selected  bool
	There     bool // Stat is known; in a torrent, it is that of a regular file or the right link
	Known     bool // Good and Digest are
}

// InClient is what a torrent client adds to a file.
type InClient struct {
	Name    string // the client's, spelled
	Alias   string // the name on disk, if it is another one while the file is incomplete
	Claimed int64  // complete bytes by the client's word
	// An edge is a piece that selected and unselected files share.
	EdgeBytes, GoodEdgeBytes int64
}

// Extras are what few entries have. They are apart because a million entries must fit in memory.
type Extras struct {
	Target string
	Text   string // of a link in a folder
	Reason string // why it is not carried, or not what it leads to
	Group  uint32 // of hard links in a folder; 0: none
	Sparse bool
	Busy   bool // it is not carried because it is being written
}

// Extra returns the file's extras.
func (f *File) Extra() Extras {
	if f.rare == nil {
		return Extras{}
	}
	return *f.rare
}

// SetExtra replaces them.
func (f *File) SetExtra(x Extras) {
	f.rare = nil
	if x != (Extras{}) {
		f.rare = new(x)
	}
}

// Note is what a person should know of the entry. An odd name of a directory is noted there, not on all below it.
func (f *File) Note() string {
	if f.Extra().Reason == "" && pathrule.Odd(path.Base(f.Path)) {
		return `its name has a backslash, a control character or bytes that are not UTF-8, shown as \xNN`
	}
	return f.Extra().Reason
}

// Key names the state of the file.
func (f *File) Key() hashcache.Key { return hashcache.KeyOf(f.Stat) }

// RegularStat is the file's description if it is a regular one: a link has neither size nor time that matter.
func (f *File) RegularStat() beneath.Stat {
	if f.There && f.Stat.Mode.IsRegular() {
		return f.Stat
	}
	return beneath.Stat{}
}

// Usable reports whether the bytes on disk may be those of the content.
func (f *File) Usable() bool { return f.Kind == Regular && f.There && f.Stat.Size <= f.Logical }

// Completed counts the file's complete bytes: as they were read, else as its client says and the disk allows.
func (f *File) Completed() int64 {
	switch {
	case !f.Usable():
		return 0
	case f.InClient == nil:
		return f.Good
	case f.Known:
		return f.Good + f.GoodEdgeBytes
	}
	return min(min(f.Claimed, f.Logical-f.EdgeBytes)+f.GoodEdgeBytes, f.Stat.Size)
}

// lacking reports a selected file that is not complete. Links do not count, for a policy may leave them out; nor does an empty
// file that a client has not made, as Transmission never does.
func (f *File) lacking() bool {
	return f.Kind == Regular && f.Selected && (f.Completed() < f.Logical || !f.Usable() && (f.There || f.InClient == nil))
}

// name is where the complete file lies below the save directory.
func (f *File) name() string {
	if f.InClient == nil {
		return f.Path
	}
	return f.Name
}

// onDisk is where it lies now.
func (f *File) onDisk() string {
	if f.InClient == nil {
		return f.Path
	}
	return cmp.Or(f.Alias, f.Name)
}

func (f *File) presence() archivepb.DiskPresence {
	switch {
	case !f.There:
		return archivepb.DiskPresence_DISK_PRESENCE_ABSENT
	case f.onDisk() != f.name():
		return archivepb.DiskPresence_DISK_PRESENCE_INCOMPLETE_NAME
	}
	return archivepb.DiskPresence_DISK_PRESENCE_FINAL_NAME
}

// FilesOf are those of a torrent, all selected. The disk has not been looked at.
func FilesOf(m *torrent.Metainfo) []*File {
	files := make([]*File, len(m.Files))
	for i, t := range m.Files {
		f := &File{Path: t.Path, Logical: t.Bytes, Kind: Regular, Selected: true}
		switch t.Kind {
		case torrent.Padding:
			f.Kind, f.Selected = Padding, false
		case torrent.Symlink:
			f.Kind, f.rare = Symlink, &Extras{Target: t.Target}
		}
		files[i] = f
	}
	return files
}

// DiskPath is the name of a file below the root.
func (s *State) DiskPath(f *File) string { return path.Join(s.At.Dir, f.onDisk()) }

// Look fills in what stands under the name of a torrent's file. It fails with NOT_FOUND if nothing does.
func (s *State) Look(f *File) error {
	stat, err := s.Root.Lstat(s.DiskPath(f))
	if err != nil {
		return err
	}
	f.There = f.Kind != Symlink && stat.Mode.IsRegular()
	if f.Kind == Symlink && stat.Mode&fs.ModeSymlink != 0 {
		text, _ := s.Root.Readlink(s.DiskPath(f))
		f.There = text == torrent.LinkText(f.Path, f.Extra().Target)
	}
	if f.There {
		f.Stat = stat
	}
	return nil
}
