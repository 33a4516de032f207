package plain

import (
	"crypto/sha256"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/sniff"
)

// diskFile is one entry of a content tree with what the file system says about it. The snapshots of a folder share their entries, so
// one that is in a snapshot changes only through snapshot.edit.
type diskFile struct {
	path      string // from the save directory
	logical   int64
	completed int64
	stat      beneath.Stat
	digest    [sha256.Size]byte
	rare      *extras // nil: it has none
	kind      archivepb.FileKind
	class     sniff.Class
	selected  bool
	there     bool // stat is known; in a torrent, it is that of a regular file or the right link
	known     bool // completed, and for a tree digest, are known
	young     bool // it was hashed so soon after a write that the hash cache does not keep the digest
}

// extras are what few entries have. They are apart because a million entries must fit in memory.
type extras struct {
	target string
	text   string // of a link in a plain tree
	reason string // why it is not carried, or not what it leads to
	group  uint32 // of hard links in a plain tree; 0: none
	sparse bool
	busy   bool // it is not carried because it is being written
}

// leftAsBusy are the extras of a file that is not carried because it is being written.
func leftAsBusy(why string) extras { return extras{reason: "busy: " + why, busy: true} }

func (f *diskFile) extra() extras {
	if f.rare == nil {
		return extras{}
	}
	return *f.rare
}

func (f *diskFile) setExtra(x extras) {
	f.rare = nil
	if x != (extras{}) {
		f.rare = new(x)
	}
}

// usable reports whether the file's bytes may be the torrent's.
func (f *diskFile) usable() bool { return f.there && f.stat.Size <= f.logical }

// edit replaces a file of the snapshot with a copy that no other snapshot has, and returns that.
func (s *snapshot) edit(i int) *diskFile {
	s.files[i] = new(*s.files[i])
	return s.files[i]
}

// setExtra gives a file other extras, and leaves it shared if they are the same.
func (s *snapshot) setExtra(i int, x extras) {
	if x != s.files[i].extra() {
		s.edit(i).setExtra(x)
	}
}

// uncarried is the entry of a regular file that is left out.
func (f *diskFile) uncarried(why extras) *diskFile {
	return &diskFile{path: f.path, kind: archivepb.FileKind_FILE_KIND_UNCARRIED, logical: f.logical, there: true, stat: f.stat, rare: &why}
}
