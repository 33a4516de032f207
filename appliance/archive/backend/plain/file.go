package plain

import (
	"crypto/sha256"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
)

// diskFile is one entry of a content tree with what the file system says about it.
type diskFile struct {
	path      string // from the save directory
	logical   int64
	completed int64
	stat      beneath.Stat
	digest    [sha256.Size]byte
	rare      *extras // nil: it has none
	kind      archivepb.FileKind
	selected  bool
	there     bool // stat is known; in a torrent, it is that of a regular file or the right link
	known     bool // completed, and for a tree digest, are known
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

// uncarried is the entry of a regular file that is left out.
func (f *diskFile) uncarried(why extras) *diskFile {
	return &diskFile{path: f.path, kind: archivepb.FileKind_FILE_KIND_UNCARRIED, logical: f.logical, there: true, stat: f.stat, rare: &why}
}
