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
	// these were recorded. It also has the keys by which blameCopy knows a file's versions, and those of IsLeftover and IsGarbled.
	Mirrored   PathSet
	MirrorsAll bool
	// IsBackup: the copy is to have nothing that the source lacks, whoever has made it. The caller sets it.
	IsBackup bool
	// ChangedWithoutJob: the copy has changed since the last comparison, and no job accounts for that. HadAll: it then had all that
	// the source has now, which is the only evidence in a history of an earlier release. The caller sets both for one Compare.
	ChangedWithoutJob, HadAll bool
	// Last is the result of that comparison, or nil. MayBeRefreshing: a job from the source has been open since, and may have
	// replaced earlier versions before its commit was stored. The caller sets these too.
	Last            *Difference
	MayBeRefreshing bool
	// Evicted are the files that left the source for its copies, sorted by path.
	Evicted []File
	// Restored are those that a job has brought back since, sorted by path. Edits may replace them again.
	Restored []File
	// Deleted are those that a user has declared deleted rather than evicted, sorted by path.
	Deleted []File
	// Outdated: the history is from a backup, so a file that the source lacks may have been evicted since.
	Outdated bool
	// Unexplained are the files of which Compare could therefore not tell whether they were deleted, sorted by path.
	Unexplained []File
}

// IsEvicted reports whether a file of the copy is one that the source has evicted.
func (h *History) IsEvicted(f File) bool { return Contains(h.Evicted, f) }

// Stays reports whether a file of the copy is kept although the source lacks it. Whoever restores an evicted file to look at it, and
// then deletes it, does not mean to delete its last copy. An evicted file also stays after it was edited at the copy.
func (h *History) Stays(f File) bool {
	_, evicted := Find(h.Evicted, f.Path)
	return evicted || Contains(h.Restored, f)
}

// MayBeEvicted reports a file that the source lacks, and whose eviction the history may have missed.
func (h *History) MayBeEvicted(f File) bool { return h.Outdated && !Contains(h.Deleted, f) }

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

// Follows reports whether a file of the copy follows the source, so that a policy may replace it, or remove it unless it Stays.
func (h *History) Follows(f File) bool {
	return (h.MirrorsAll || h.Mirrored.Has(f.Path) || Contains(h.Restored, f) || Contains(h.Deleted, f)) && !h.IsEvicted(f)
}

// IsLeftover reports a file that a backup's copy had before it was adopted, and that the source has not had since. Only its owner
// knows whether it was deleted at the source or lost there.
func (h *History) IsLeftover(f File) bool {
	return h.IsBackup && (!h.Adopted || h.Mirrored.Has(leftoverKey(f.Path))) && !h.Follows(f) && !litter.Ignores(f.Path, false)
}

func leftoverKey(path string) string { return path + "\x00leftover" }

// AddLeftover records a file for IsLeftover.
func (s *PathSet) AddLeftover(path string) { s.Add(leftoverKey(path)) }

// Cause is why a file of a copy differs from its source. Comparisons report it, and a policy's previews plan by it.
type Cause uint8

// The causes.
const (
	Foreign       Cause = iota // it is not known to have come from the source
	SourceChanged              // the source has edited or deleted it, and a refresh follows
	WasEvicted
	MaybeEvicted // the history cannot tell that from a deletion
)

// WhyOnlyInCopy is for a file that the source lacks.
func (h *History) WhyOnlyInCopy(f File, ignored bool) Cause {
	switch {
	case h.Stays(f):
		return WasEvicted
	case ignored || !h.Follows(f) && !h.IsLeftover(f):
		return Foreign
	case h.MayBeEvicted(f):
		return MaybeEvicted
	}
	return SourceChanged
}

// WhyInTheWay is for a file in whose place the source has something else.
func (h *History) WhyInTheWay(f File) Cause {
	switch {
	case h.IsEvicted(f):
		return WasEvicted
	case h.Follows(f):
		return SourceChanged
	}
	return Foreign
}

// HasDirectory reports whether a directory of the copy counts as having come from the source.
func (h *History) HasDirectory(path string) bool {
	return h.Mirrored.HasDirectory(path) || h.IsBackup && !h.Adopted && !litter.Ignores(path, true)
}

// FollowsDirectory reports such a directory that was not evicted at the source.
func (h *History) FollowsDirectory(path string) bool {
	dir := File{Path: path, Kind: Directory}
	return h.HasDirectory(path) && !h.Stays(dir) && !h.MayBeEvicted(dir)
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

// HasDirectory is Has for a directory, which a file of that path does not stand for.
func (s PathSet) HasDirectory(path string) bool { return s.Has(path + "/") }

// AddDirectory is Add for a directory.
func (s *PathSet) AddDirectory(path string) { s.Add(path + "/") }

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
