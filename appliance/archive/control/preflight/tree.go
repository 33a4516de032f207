package preflight

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"sort"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/xattr"
)

const (
	kindRegular   = pb.FileKind_FILE_KIND_REGULAR
	kindPadding   = pb.FileKind_FILE_KIND_PADDING
	kindSymlink   = pb.FileKind_FILE_KIND_SYMLINK
	kindDirectory = pb.FileKind_FILE_KIND_DIRECTORY
	kindUncarried = pb.FileKind_FILE_KIND_UNCARRIED
)

// File is one entry of a content tree, without what no check looks at. Its fields are ordered by size, so that two trees of a million
// files take 300 MB.
type File struct {
	Path        string
	Logical     uint64
	Allocated   uint64
	Completed   uint64
	Disk        uint64
	Mtime       int64    // microseconds since 1970; 0: not known
	rare        *extras  // nil: it has none
	SHA256      [32]byte // zero: not known
	Ownership   folder.Ownership
	Index       uint32
	First, Last uint32 // pieces
	Links       uint32
	LinkGroup   uint32
	Kind        pb.FileKind
	Present     pb.DiskPresence
	Selected    bool
	Sparse      bool
}

// extras are what few entries have.
type extras struct {
	LinkText   string
	Note       string
	Xattrs     xattr.Digests
	Busy       bool
	LeadsOut   bool // a symbolic link that leaves its tree
	HardLinked bool // a symbolic link with several names
}

func (f *File) extra() extras {
	if f.rare == nil {
		return extras{}
	}
	return *f.rare
}

// fileOf keeps what checks look at.
func fileOf(e *pb.FileEntry) File {
	f := File{Path: e.GetPath(), Logical: e.GetLogicalBytes(), Allocated: e.GetAllocatedBytes(), Completed: e.GetCompletedBytes(),
		Disk: e.GetDiskBytes(), Index: e.GetIndex(), First: e.GetFirstPiece(), Last: e.GetLastPiece(), Links: e.GetLinkCount(),
		Kind: e.GetKind(), Present: e.GetPresent(), Selected: e.GetSelected(), Sparse: e.GetSparse(),
		LinkGroup: e.GetLinkGroup()}
	x := extras{LinkText: e.GetLinkText(), Note: e.GetNote(), LeadsOut: e.GetLinkText() != "" && e.GetSymlinkTarget() == ""}
	x.Busy, x.Xattrs = e.GetBusy(), xattr.DigestsOf(e)
	if f.Kind == kindSymlink { // it holds no bytes that other names would keep
		x.HardLinked, f.Links = f.Links > 1, 0
	}
	if x != (extras{}) {
		f.rare = new(x)
	}
	if sum, err := hex.DecodeString(e.GetSha256()); err == nil {
		copy(f.SHA256[:], sum)
	}
	a := folder.AttributesOf(e)
	f.Ownership, f.Mtime = a.Ownership, a.Mtime
	if e.GetPadding() {
		f.Kind = kindPadding
	}
	return f
}

// complete reports whether all bytes of the file are there and proven.
func (f *File) complete() bool {
	return f.Completed == f.Logical && (f.Logical == 0 || f.Present == pb.DiskPresence_DISK_PRESENCE_FINAL_NAME)
}

// footprint is what a copy of the file takes on disk: its data without holes where these survive.
func (f *File) footprint(sparse bool) uint64 {
	if sparse && f.Sparse {
		return min(f.Allocated, f.Logical)
	}
	return f.Logical
}

// other reports whether the entry is one of Tree.Others.
func (f *File) other() bool { return f.Kind == kindDirectory || f.Kind == kindUncarried }

// inode is equal for the names of one file in a tree, and never 0.
func (f *File) inode() uint64 { return cmp.Or(uint64(f.LinkGroup), 1<<32|uint64(f.Index)) }

// outsideNames is how many names a file has beyond those that are counted for its link group.
func (f *File) outsideNames(counted map[uint32]uint32) uint32 {
	inside := uint32(1)
	if f.LinkGroup != 0 {
		inside = counted[f.LinkGroup]
	}
	return f.Links - min(f.Links, inside)
}

func (f *File) describe() string {
	switch f.Kind {
	case kindSymlink:
		return "a symbolic link to " + quote(f.extra().LinkText)
	case kindDirectory:
		return "a directory"
	case kindUncarried:
		return "something that cannot be compared (" + f.extra().Note + ")"
	}
	return fmt.Sprintf("%d bytes of %s", max(f.Disk, f.Logical), dateText(f.Mtime))
}

// Tree is a content tree.
type Tree struct {
	Header   *pb.ContentTree // without files
	Revision string
	Files    []File // ascending by index
	Others   []File // directories and what cannot be carried, with the indices that follow

}

// find returns the file of an index.
func (t *Tree) find(index uint32) (*File, bool) {
	i, found := sort.Find(len(t.Files), func(i int) int { return cmp.Compare(index, t.Files[i].Index) })
	if !found {
		return nil, false
	}
	return &t.Files[i], true
}

// top is the name under which the content stands in its directory: the first component of its paths.
func (t *Tree) top() string {
	for f := range t.entries {
		name, _, _ := strings.Cut(f.Path, "/")
		return name
	}
	return ""
}

// plain reports whether there is a tree, and it is of no torrent.
func (t *Tree) plain() bool {
	return t != nil && t.Header.GetTorrent() == nil && t.Header.GetResource().GetIdentity().GetTreeFingerprint() != ""
}

// add appends an entry as a daemon told it.
func (t *Tree) add(e *pb.FileEntry) {
	if f := fileOf(e); f.other() {
		t.Others = append(t.Others, f)
	} else {
		t.Files = append(t.Files, f)
	}
}

// entries yields the files, then the others.
func (t *Tree) entries(yield func(*File) bool) {
	for _, list := range [][]File{t.Files, t.Others} {
		for i := range list {
			if !yield(&list[i]) {
				return
			}
		}
	}
}

func (t *Tree) directories(yield func(*File) bool) {
	for i := range t.Others {
		if d := &t.Others[i]; d.Kind == kindDirectory && !yield(d) {
			return
		}
	}
}
