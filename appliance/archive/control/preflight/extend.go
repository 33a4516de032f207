package preflight

import (
	pb "signalbox/appliance/archive/archivepb"
)

// newlySelected counts the requested files that a transfer adds to the selection of the target's torrent.
func (f *Facts) newlySelected() int {
	if f.Operation != transfer || f.Refresh || f.TargetTree == nil || !f.atDestination(f.TargetResource) ||
		!f.SourceTree.Header.GetMetainfoAvailable() || !f.TargetTree.Header.GetMetainfoAvailable() || f.AcceptDrop {
		return 0
	}
	return countFiles(f.TargetTree, func(t *File) bool { return t.Kind == kindRegular && !t.Selected && f.Requested.Contains(t.Index) })
}

func (f *Facts) extends() bool { return f.newlySelected() > 0 }

// unselectedAtTarget refuses a file that the target has not selected and the job cannot select.
func (f *Facts) unselectedAtTarget(t *File) *pb.ErrorDetail {
	next := "select the file there, or leave it out"
	if f.AcceptDrop {
		next = "transfer it without dropping pieces, " + next
	}
	return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, next,
		"daemon "+f.Target.Name+" has this content with another selection: file "+quote(t.Path)+" is not wanted there", "path", t.Path)
}
