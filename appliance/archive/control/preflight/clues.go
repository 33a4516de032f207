package preflight

import (
	"bytes"
	"slices"
	"sort"

	"signalbox/appliance/archive/files/folder"
)

// What folder.Judge may ask about a file of the source. The indices are made only once a file looks corrupt, which is rare.

func (f *File) version() folder.Version {
	return folder.ListedVersion(f.Path, f.Logical, f.Mtime, f.SHA256)
}

// clues are those for any file of the copy that s may have been.
func (c *comparison) clues(s *File) folder.Clues {
	return folder.Clues{Copy: true, Accepted: s.Accepted, KnownBytes: func() bool { return c.tree.hasCopyOf(s) }}
}

// hasCopyOf reports a file with the bytes and mtime of s under any name, as after names were swapped.
func (t *Tree) hasCopyOf(s *File) bool {
	if t.byDigest == nil {
		for i := range t.Files {
			t.byDigest = append(t.byDigest, &t.Files[i])
		}
		slices.SortFunc(t.byDigest, func(a, b *File) int { return bytes.Compare(a.SHA256[:], b.SHA256[:]) })
	}
	first, _ := sort.Find(len(t.byDigest), func(i int) int { return bytes.Compare(s.SHA256[:], t.byDigest[i].SHA256[:]) })
	for _, f := range t.byDigest[first:] {
		if f.SHA256 != s.SHA256 {
			break
		}
		if folder.KeptMtime(s.version().Mtime, f.version().Mtime) {
			return true
		}
	}
	return false
}

// unique reports a file of the tree whose stamp no other has.
func (t *Tree) unique(v folder.Version) bool {
	if t.stamps == nil {
		t.stamps = map[folder.Stamp]int32{}
		for i := range t.Files {
			t.stamps[t.Files[i].version().Stamp()]++
		}
	}
	return t.stamps[v.Stamp()] == 1
}
