package job

import pb "signalbox/appliance/archive/archivepb"

// foundSourceEdited reports an evict of a torrent that failed on a file of its source. Only reading finds that, so a new preview
// would pass.
func foundSourceEdited(d Detail) bool {
	id := d.Definition.GetSource().GetIdentity()
	return id.GetInfohashV1()+id.GetInfohashV2() != "" && blamesChangedFile(d.Error)
}

func blamesChangedFile(e *pb.ErrorDetail) bool {
	return e.GetCode() == pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT && e.GetDetails()["path"] != ""
}
