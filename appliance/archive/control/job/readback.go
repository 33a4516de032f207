package job

import (
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
)

// predatesDiskReads reports evidence of a version that neither synced the files nor bypassed the cache. It justifies no removal, however
// young it is.
func predatesDiskReads(e *pb.VerifyEvidence) bool {
	return e != nil && !e.GetFromDisk() && e.GetCacheWarning() == ""
}

// Warning says why the step's evidence may be about a cache and not about the disk; "" if there is no such doubt.
func (s *Step) Warning() string {
	if s.Evidence == nil {
		return ""
	}
	const doubt = "the copy may have been read from memory, not from the disk"
	switch e := s.Evidence.Message.GetVerify(); {
	case predatesDiskReads(e) && e.GetBytesRead() > 0: // a rename reads nothing
		return fmt.Sprintf("%s: daemon %s or the server was at version 0.4.0 or older", doubt, s.Daemon)
	case e.GetCacheWarning() != "":
		return doubt + ": " + e.GetCacheWarning()
	}
	return ""
}
