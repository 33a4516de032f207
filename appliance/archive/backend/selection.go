package backend

import (
	"fmt"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
)

// Selection collects which files of a torrent are selected. Positions count only files that have bytes and are no padding,
// because not every client lists the others.
type Selection struct {
	files    uint32
	selected []uint32
}

// Add takes the next file that is no padding.
func (s *Selection) Add(bytes int64, selected bool) {
	if bytes == 0 {
		return
	}
	if selected {
		s.selected = append(s.selected, s.files)
	}
	s.files++
}

func (s *Selection) partial() bool { return len(s.selected) < int(s.files) }

// Message is the selection of a ResourceSummary; nil if all files are selected, or the set is too scattered to send.
func (s *Selection) Message() *archivepb.IndexSet {
	if !s.partial() {
		return nil
	}
	if m := archive.Indices(s.selected...).Message(); len(m.GetRanges()) <= archive.MaxSelectionRanges {
		return m
	}
	return nil
}

// SelectionToken is equal for equal selections, and empty if all files are selected.
func SelectionToken(m *archivepb.ResourceSummary) string {
	if !m.GetPartialSelection() {
		return ""
	}
	var b strings.Builder
	for _, r := range m.GetSelection().GetRanges() {
		fmt.Fprintf(&b, " %d-%d", r.GetFirst(), r.GetLast())
	}
	return "files" + b.String()
}

// SelectionToken is that of the tree's summary.
func (t *Tree) SelectionToken() string {
	if t.Header.GetTorrent() == nil {
		return ""
	}
	var s Selection
	for i := range t.Files.Len() {
		if e := t.Files.Entry(i); e.GetKind() != archivepb.FileKind_FILE_KIND_PADDING {
			s.Add(int64(e.GetLogicalBytes()), e.GetSelected())
		}
	}
	return SelectionToken(&archivepb.ResourceSummary{PartialSelection: s.partial(), Selection: s.Message()})
}
