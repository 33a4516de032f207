package folder

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// History is what is remembered of a folder and one copy of it. It tells a file that was deleted at the source from one that was
// evicted there, or that somebody else has put into the copy.
type History struct {
	// Adopted: the copy is known to be this folder's.
	Adopted bool
	// Mirrored are the paths that the copy has from the source. MirrorsAll stands for all paths, in a copy that jobs made before
	// these were recorded.
	Mirrored   PathSet
	MirrorsAll bool
	// Evicted are the files that left the source for its copies, sorted by path.
	Evicted []File
	// Restored are those that a job has brought back since, sorted by path. Edits may replace them again.
	Restored []File
}

// IsEvicted reports whether a file of the copy is one that the source has evicted.
func (h *History) IsEvicted(f File) bool { return Contains(h.Evicted, f) }

// Stays reports whether a file of the copy is kept although the source lacks it. Whoever restores an evicted file to look at it, and
// then deletes it, does not mean to delete its last copy. An evicted file also stays after it was edited at the copy.
func (h *History) Stays(f File) bool {
	_, evicted := Find(h.Evicted, f.Path)
	return evicted || Contains(h.Restored, f)
}

// Contains reports whether a list has a file with the same path and content. It may have several versions of a path.
func Contains(sorted []File, f File) bool {
	i, _ := slices.BinarySearchFunc(sorted, f.Path, comparePath)
	for ; i < len(sorted) && sorted[i].Path == f.Path; i++ {
		if sorted[i].Same(f) {
			return true
		}
	}
	return false
}

// Follows reports whether a file of the copy has come from the source, and was not evicted there.
func (h *History) Follows(f File) bool {
	return (h.MirrorsAll || h.Mirrored.Has(f.Path) || Contains(h.Restored, f)) && !h.IsEvicted(f)
}

// PathSet holds paths by the first eight bytes of their SHA-256, sorted: a million take 8 MB.
type PathSet []uint64

func pathKey(path string) uint64 {
	sum := sha256.Sum256([]byte(path))
	return binary.BigEndian.Uint64(sum[:])
}

// Has reports whether a sealed set has the path.
func (s PathSet) Has(path string) bool {
	_, found := slices.BinarySearch(s, pathKey(path))
	return found
}

// Add adds a path. Seal must follow before the set is used.
func (s *PathSet) Add(path string) { *s = append(*s, pathKey(path)) }

// Seal sorts the set.
func (s *PathSet) Seal() {
	slices.Sort(*s)
	*s = slices.Compact(*s)
}

// Bytes is the stored form.
func (s PathSet) Bytes() []byte {
	b := make([]byte, 0, 8*len(s))
	for _, key := range s {
		b = binary.BigEndian.AppendUint64(b, key)
	}
	return b
}

// ParsePathSet reads what Bytes has written.
func ParsePathSet(b []byte) PathSet {
	s := make(PathSet, len(b)/8)
	for i := range s {
		s[i] = binary.BigEndian.Uint64(b[8*i:])
	}
	return s
}
