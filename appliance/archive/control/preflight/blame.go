package preflight

import (
	"fmt"
	"slices"
	"strings"
)

// some lists the first of total names.
func some(names []string, total int) string {
	var out []string
	for _, n := range names[:min(len(names), 10)] {
		out = append(out, quote(n))
	}
	if total > len(out) {
		out = append(out, fmt.Sprintf("and %d more", total-len(out)))
	}
	return strings.Join(out, ", ")
}

// blame finds the file that keeps s from being complete: a bad piece makes every file in it incomplete, intact ones too.
// Where the torrent's hashes cannot tell them apart, doubt is a clause that names them all.
func (t *Tree) blame(s *File) (damaged *File, doubt string) {
	facts := t.Header.GetTorrent()
	piece := facts.GetPieceBytes()
	if piece == 0 || facts.GetMetaVersion() == 2 || facts.GetV1LayoutAligned() || s.Disk != s.Logical {
		return s, ""
	}
	var suspects []string
	var end uint64
	likely := s
	for i := range t.Files {
		f := &t.Files[i]
		start := end
		end += f.Logical
		if f.Kind != kindRegular || f.complete() || f.Last < s.First || f.First > s.Last {
			continue
		}
		shared := (piece-start%piece)%piece + end%piece
		if f.Disk != f.Logical || f.Logical-f.Completed > shared {
			return f, ""
		}
		suspects = append(suspects, f.Path)
		if f.Path == t.Header.GetTouchedLast() {
			likely = f
		}
	}
	if len(suspects) < 2 {
		return s, ""
	}
	return likely, " (the bad piece is shared, so the damage may be in any of " + some(suspects, len(suspects)) + ")"
}

// touched is a clause for content that has changed, when there is no earlier tree to compare it with.
func (t *Tree) touched() string {
	if t == nil || t.Header.GetTouchedLast() == "" {
		return ""
	}
	return " (the file touched last is " + quote(t.Header.GetTouchedLast()) + ")"
}

// difference names a file that is not as in an earlier tree, and says how; "" if names and sizes, and dates if asked, agree.
func (t *Tree) difference(was *Tree, dates bool) (path, how string) {
	left := make(map[string]*File, len(t.Files))
	for i := range t.Files {
		left[t.Files[i].Path] = &t.Files[i]
	}
	for i := range was.Files {
		w := &was.Files[i]
		switch f := left[w.Path]; {
		case w.Kind != kindRegular || !w.Selected:
		case f == nil:
			return w.Path, "is gone"
		case f.Disk != w.Disk:
			return w.Path, fmt.Sprintf("has %d bytes and had %d", f.Disk, w.Disk)
		case dates && f.Mtime != w.Mtime:
			return w.Path, "was modified at " + dateText(f.Mtime)
		}
		delete(left, w.Path)
	}
	if i := slices.IndexFunc(t.Files, func(f File) bool { return left[f.Path] != nil }); i >= 0 {
		return t.Files[i].Path, "is new"
	}
	return "", ""
}
