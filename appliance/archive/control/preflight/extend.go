package preflight

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// newlySelected counts the requested files that a transfer adds to the selection of the target's torrent.
func (f *Facts) newlySelected() int {
	if f.Operation != transfer || f.Refresh || !f.WithTree || f.TargetTree == nil || !f.atDestination(f.TargetResource) ||
		!f.SourceTree.Header.GetMetainfoAvailable() || !f.TargetTree.Header.GetMetainfoAvailable() || f.cannotExtend() != "" {
		return 0
	}
	return countFiles(f.TargetTree, func(t *File) bool { return t.Kind == kindRegular && !t.Selected && f.Requested.Contains(t.Index) })
}

func (f *Facts) extends() bool { return f.newlySelected() > 0 }

// cannotExtend says what the user must do before a job can add to a selection; "" if nothing.
func (f *Facts) cannotExtend() string {
	for _, p := range []*Peer{&f.Target, &f.Source} {
		if !p.Has(archive.CapExtendSelection) {
			return "upgrade daemon " + p.Name
		}
	}
	if f.AcceptDrop {
		return "transfer it without dropping pieces"
	}
	return ""
}

// unselectedAtTarget refuses a file that the target has not selected and the job cannot select.
func (f *Facts) unselectedAtTarget(t *File) *pb.ErrorDetail {
	next := "select the file there, or leave it out"
	if remedy := f.cannotExtend(); remedy != "" {
		next = remedy + ", " + next
	}
	return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, next,
		"daemon "+f.Target.Name+" has this content with another selection: file "+quote(t.Path)+" is not wanted there", "path", t.Path)
}
