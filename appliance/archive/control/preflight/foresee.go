package preflight

import (
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/term"
)

// These checks foresee what a daemon would refuse only when the bytes have been carried.

// checkEmptyFiles refuses an empty file that a torrent's client has not created: it counts as complete, but no step finds it.
// Only the daemon of a client makes up for it, when it stages.
func checkEmptyFiles(f *Facts) *pb.ErrorDetail {
	if f.Operation == transfer && f.sourceClient() != nil {
		return nil
	}
	for s := range f.requestedFiles {
		if s.Kind == kindRegular && s.Logical == 0 && s.Present == pb.DiskPresence_DISK_PRESENCE_ABSENT {
			return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "create it there (touch), or leave it out",
				fmt.Sprintf("the empty file %s is missing at daemon %s", quote(s.Path), f.Source.Name), "path", s.Path)
		}
	}
	return nil
}

// starts reports whether COMMIT has a torrent to start.
func (f *Facts) starts() bool {
	return f.Operation != evict && f.SourceTree.Header.GetMetainfoAvailable() &&
		f.Policies.GetActivation() != pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED
}

// unselected is the first file that will not be selected at the target; nil: there is none. An adoption keeps the selection.
func (f *Facts) unselected() *File {
	for i := range f.SourceTree.Files {
		s := &f.SourceTree.Files[i]
		if s.Kind == kindRegular && (f.Operation == adopt && !s.Selected || f.Operation == transfer && !f.Requested.Contains(s.Index)) {
			return s
		}
	}
	return nil
}

// checkStart refuses what COMMIT does not start: a torrent of which a client would download something.
func checkStart(f *Facts) *pb.ErrorDetail {
	if !f.starts() {
		return nil
	}
	// A torrent that the target knows may be in its library already.
	handed := f.TargetTree != nil || f.Operation == adopt && f.SourceTree.Header.GetBackendState() == pb.BackendState_BACKEND_STATE_SEEDING
	if why := f.contentRoot().GetCannotStart(); why != "" && !handed {
		return failure(pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED, "fix that, or leave it stopped ("+term.LeaveStopped+")",
			fmt.Sprintf("daemon %s cannot start the torrent: %s", f.Target.Name, why), "daemon", f.Target.Name)
	}
	refuse := func(s *File, why string) *pb.ErrorDetail {
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "leave it stopped ("+term.LeaveStoppedPolicy+"), or take the whole torrent",
			fmt.Sprintf("daemon %s cannot start the torrent: a client would download file %s, which %s", f.Target.Name, quote(s.Path), why),
			"path", s.Path, "daemon", f.Target.Name)
	}
	if s := f.unselected(); s != nil && f.Target.Has(archive.CapStartsWhole) {
		return refuse(s, "is left out")
	}
	mode, gaps, _ := f.partfile()
	if f.Operation == adopt {
		if f.SourceTree.Header.GetBackendState() != pb.BackendState_BACKEND_STATE_STOPPED_INCOMPLETE {
			return nil
		}
		for i := range f.SourceTree.Files {
			// Damage to a file that can be proven is left to VERIFY, which reads it anew.
			if s := &f.SourceTree.Files[i]; s.Kind == kindRegular && s.Selected && !s.complete() && (gaps > 0 || !f.Requested.Contains(s.Index)) {
				return refuse(s, "is not complete")
			}
		}
		return nil
	}
	if mode != pb.PartfileMode_PARTFILE_MODE_DROP {
		return nil
	}
	there := map[string]uint64{}
	for _, t := range []*Tree{f.TargetTree, f.OccupantTree} {
		for i := 0; t != nil && i < len(t.Files); i++ {
			there[t.Files[i].Path] = t.Files[i].Disk
		}
	}
	for _, g := range f.gaps() {
		if s := &f.SourceTree.Files[g.File]; there[s.Path] != s.Logical {
			return refuse(s, "is left out and shares a piece with "+quote(f.SourceTree.Files[g.For].Path))
		}
	}
	return nil
}

// checkSelection refuses a part of a torrent of which the target wants more: no job deselects a file.
func checkSelection(f *Facts) *pb.ErrorDetail {
	if f.TargetTree == nil || !f.TargetTree.Header.GetMetainfoAvailable() || f.extends() {
		return nil
	}
	i := slices.IndexFunc(f.TargetTree.Files, func(t File) bool { return t.Selected && !f.Requested.Contains(t.Index) })
	if i < 0 {
		return nil
	}
	path := f.TargetTree.Files[i].Path
	return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "request that file too, or move the torrent file away there",
		fmt.Sprintf("daemon %s knows this torrent with another selection: file %s is wanted there", f.Target.Name, quote(path)), "path", path)
}
