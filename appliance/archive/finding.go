package archive

import pb "signalbox/appliance/archive/archivepb"

// IsRot reports whether a finding is the disk's doing and not the owner's (archive 11).
func IsRot(k pb.FindingKind) bool {
	return k == pb.FindingKind_FINDING_KIND_ROTTEN || k == pb.FindingKind_FINDING_KIND_UNREADABLE
}

// RottenFiles returns the rotten files that a report names. It may count more.
func RottenFiles(r *pb.CopyReport) (list []*pb.FileFinding) {
	for _, f := range r.GetFindings() {
		if IsRot(f.GetKind()) {
			list = append(list, f)
		}
	}
	return list
}

// Runs reports a torrent that a repair must stop and start again. A client that has found the corrupt piece itself downloads.
func Runs(s pb.BackendState) bool {
	return s == pb.BackendState_BACKEND_STATE_SEEDING || s == pb.BackendState_BACKEND_STATE_DOWNLOADING
}
