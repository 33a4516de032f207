package copies

import (
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// selection is the selected part of a torrent. It is empty if all files are selected, or the daemon does not say which are.
func selection(s *pb.ResourceSummary) archive.IndexSet {
	if !s.GetPartialSelection() {
		return archive.IndexSet{}
	}
	set, _ := archive.ReadIndexSet("selection", s.GetSelection()) // checked when it arrived
	return set
}

func selectionKnown(s *pb.ResourceSummary) bool {
	return !s.GetPartialSelection() || !selection(s).Empty()
}

// OwnBytes is the size of what a copy holds when it has all that it selects.
func OwnBytes(s *pb.ResourceSummary) uint64 {
	if selection(s).Empty() {
		return s.GetLogicalBytes()
	}
	return s.GetSelectedBytes()
}

// selected is every file that some copy selects; empty: all files. A torrent file without content has no say.
func (c *Content) selected() (all archive.IndexSet) {
	for _, x := range c.Copies {
		if x.Summary.GetContentRootId() == "" {
			continue
		}
		own := selection(x.Summary)
		if own.Empty() {
			return own
		}
		all = all.Union(own)
	}
	return all
}

// want makes those copies complete that hold these files; empty: all files.
func (c *Content) want(files archive.IndexSet) {
	c.Partial, c.Bytes = !files.Empty(), 0
	for _, x := range c.Copies {
		own := selection(x.Summary)
		if !own.Empty() && (x.Complete || x.LacksSelected) {
			x.Complete = c.Partial && files.Minus(own).Empty()
			x.LacksSelected = !x.Complete
		}
		if !c.Partial {
			c.Bytes = max(c.Bytes, x.Summary.GetLogicalBytes())
		} else if !own.Empty() && own.Minus(files).Empty() {
			c.Bytes = max(c.Bytes, x.Summary.GetSelectedBytes())
		}
	}
}

// For is the content with only those copies complete that hold every file which source selects; nil stands for all files.
// Verdict and Reason stay as they are.
func (c *Content) For(source *Copy) *Content {
	if !slices.ContainsFunc(c.Copies, func(x *Copy) bool { return x.Summary.GetPartialSelection() }) {
		return c
	}
	view := *c
	view.Copies = make([]*Copy, len(c.Copies))
	for i, x := range c.Copies {
		view.Copies[i] = new(*x)
	}
	var files archive.IndexSet
	if source != nil {
		files = selection(source.Summary)
	}
	view.want(files)
	return &view
}

// Downloading reports a torrent that its client has not finished. One that has lost files which it had does not count.
func (x *Copy) Downloading() bool {
	s := x.Summary
	return (s.GetUnfinished() || s.GetBackendState() == pb.BackendState_BACKEND_STATE_DOWNLOADING) &&
		x.ChangedFile == "" && x.Damaged == 0 && x.Report.GetEditedCount() == 0
}
