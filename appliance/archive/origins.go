package archive

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
)

// IsEmptied reports an absence of a folder's files, and not of the folder.
func IsEmptied(a *pb.SourceAbsence) bool { return len(a.GetDirectories()) > 0 }

// AbsenceAt is the absence of an original at a time; nil if there is none.
func AbsenceAt(o *pb.FolderOrigin, at time.Time) *pb.SourceAbsence {
	for _, a := range o.GetAbsences() {
		if !at.Before(a.GetSince().AsTime()) && (a.Until == nil || at.Before(a.GetUntil().AsTime())) {
			return a
		}
	}
	return nil
}
