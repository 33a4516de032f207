package copies

import (
	"slices"

	"signalbox/appliance/archive/files/folder"
)

// An edit is a file that has taken the place of an evicted one. Once a user has accepted that, the edit may be all that is left of the
// file, so it is expected instead. It may be edited again without an alert, but it may not vanish.

// followEdits brings the edits up to date with the folder, and expects those that a user has accepted.
func (s *share) followEdits(here *finder) {
	var edits []folder.File
	for _, edit := range s.edits {
		original, isExpected := folder.Find(s.expected, edit.Path)
		if isExpected && s.matters(original) || !s.matters(edit) {
			continue
		}
		if now, found := here.inPlaceOf(edit); found {
			edit = now
		}
		if !folder.Contains(s.files, edit) { // or else the evicted file is back
			edits = append(edits, edit)
		}
	}
	s.edits = edits
	s.files = slices.Concat(s.files, edits)
	s.expected = slices.Concat(s.expected, edits)
	folder.Sort(s.files)
	folder.Sort(s.expected)
}

// newEdits returns the files that have taken the places of newly missing ones.
// A file that comes after a loss was dismissed only has the same name.
func (s *share) newEdits(here *finder, o *outcome) (edits []folder.File) {
	for _, f := range o.files {
		_, hasEdit := folder.Find(s.edits, f.Path)
		isGone := folder.Contains(o.missing, f) && s.matters(f)
		if hasEdit || !isGone {
			continue
		}
		if edit, found := here.inPlaceOf(f); found {
			edits = append(edits, edit)
		}
	}
	return edits
}

// inPlaceOf returns, under the path of a file that the folder lacks, the other file that is there.
func (d *finder) inPlaceOf(f folder.File) (folder.File, bool) {
	if !identifiable(f) || d.has(f) {
		return f, false
	}
	for there := range d.at(f.Path) {
		if identifiable(there) {
			there.Path = f.Path
			return there, true
		}
	}
	return f, false
}
