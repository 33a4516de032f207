package folder

import (
	"slices"
)

// History is what is remembered of a folder and one copy of it. It tells the files that were evicted at the source from others.
type History struct {
	// Adopted: the copy is known to be this folder's.
	Adopted bool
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
