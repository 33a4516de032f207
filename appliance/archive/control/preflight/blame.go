package preflight

import (
	"fmt"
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
