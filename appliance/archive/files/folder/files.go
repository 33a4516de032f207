package folder

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Kind is what an entry is.
type Kind uint8

// The kinds. They are stored, so their numbers never change.
const (
	Regular Kind = iota
	Symlink
	Directory
)

// File is an entry of a folder, as far as comparisons look at it.
type File struct {
	Path   string // below the folder's top
	Size   uint64
	Digest [sha256.Size]byte // of a link: of its text
	Kind   Kind
}

// Same reports whether two entries have the same content, whatever their paths.
func (f File) Same(other File) bool {
	return f.Kind == other.Kind && f.Size == other.Size && f.Digest == other.Digest
}

// Content is the entry without its path, as a key of maps.
func (f File) Content() File {
	f.Path = ""
	return f
}

// Distinctive reports a file whose content identifies it. Empty files, links and litter are alike in many folders.
func (f File) Distinctive() bool { return f.Size > 0 && !litter.Ignores(f.Path, false) }

// These begin the note of an entry that cannot be read. Released daemons send them too, so they cannot change.
const (
	NoteUnreadable          = "cannot be read"
	NoteUnreadableDirectory = "a directory that cannot be read"
)

// Skip is an entry that its daemon cannot copy.
type Skip struct {
	Path, Why string
	Busy      bool // it is being written
}

// Listing is a folder. Its lists are sorted by path.
type Listing struct {
	Files       []File
	Directories []string
	Skipped     []Skip
	// Blind: its tree lacks digests.
	Blind bool
}

// readFile also reports a regular file whose digest is missing.
func readFile(e *pb.FileEntry) (f File, isBlind bool) {
	f.Path = Below(e.GetPath())
	switch e.GetKind() {
	case pb.FileKind_FILE_KIND_SYMLINK:
		f.Kind, f.Digest = Symlink, LinkDigest(e.GetLinkText())
	case pb.FileKind_FILE_KIND_REGULAR:
		n, _ := hex.Decode(f.Digest[:], []byte(archive.Clip(e.GetSha256(), 2*sha256.Size)))
		f.Size, isBlind = e.GetLogicalBytes(), n != sha256.Size
	}
	return f, isBlind
}

// Add takes the next entry of a content tree.
func (l *Listing) Add(e *pb.FileEntry) {
	f, isBlind := readFile(e)
	switch e.GetKind() {
	case pb.FileKind_FILE_KIND_UNCARRIED:
		l.Skipped = append(l.Skipped, Skip{f.Path, e.GetNote(), e.GetBusy()})
	case pb.FileKind_FILE_KIND_DIRECTORY:
		l.Directories = append(l.Directories, f.Path)
	case pb.FileKind_FILE_KIND_SYMLINK, pb.FileKind_FILE_KIND_REGULAR:
		l.Blind = l.Blind || isBlind
		l.Files = append(l.Files, f)
	}
}

// LinkDigest is the digest of a symbolic link with this text.
func LinkDigest(text string) [sha256.Size]byte { return sha256.Sum256([]byte(text)) }

// Find returns the entry of a sorted list that has the path.
func Find(sorted []File, path string) (File, bool) {
	i, found := slices.BinarySearchFunc(sorted, path, comparePath)
	if !found {
		return File{}, false
	}
	return sorted[i], true
}

// Sort sorts by path, and keeps the order of equal paths.
func Sort(files []File) {
	slices.SortStableFunc(files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
}

// fixedBytes is what an encoded entry has after its path and a NUL.
const fixedBytes = 1 + 8 + sha256.Size

// Encode is the stored form of a list.
func Encode(files []File) (b []byte) {
	for _, f := range files {
		b = append(b, f.Path...)
		b = append(b, 0, byte(f.Kind))
		b = binary.BigEndian.AppendUint64(b, f.Size)
		b = append(b, f.Digest[:]...)
	}
	return b
}

// Decode appends to a list what Encode has written.
func Decode(files []File, b []byte) ([]File, error) {
	for len(b) > 0 {
		path, rest, _ := bytes.Cut(b, []byte{0})
		if len(rest) < fixedBytes || Kind(rest[0]) > Directory {
			return nil, errors.New("a stored list of files is cut short or damaged")
		}
		files = append(files, File{string(path), binary.BigEndian.Uint64(rest[1:]), [sha256.Size]byte(rest[9:]), Kind(rest[0])})
		b = rest[fixedBytes:]
	}
	return files, nil
}

func comparePath(f File, path string) int { return strings.Compare(f.Path, path) }
