package archiveconn

import (
	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/refusal"
)

// noteRefusal tells the operator of a refused registration. Only control's own words are kept: the text of a violation may
// quote a stranger's frame.
func (v *Server) noteRefusal(client, remote string, d *pb.ErrorDetail) {
	var why refusal.Reason
	switch d.Code {
	case pb.ErrorCode_ERROR_CODE_UNAVAILABLE: // our failure, and logged as one
		return
	case pb.ErrorCode_ERROR_CODE_UNAUTHENTICATED:
		why = refusal.Reason{Cause: refusal.CauseToken, Why: "its token is not one that the server accepts",
			Remedy: "Put the server's token into the daemon's token_file, or the old one into archive.previous_tokens."}
	case pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED:
		why = refusal.Reason{Cause: "uninvited", Why: d.Message,
			Remedy: "Stop it. If it is yours and is to be used, run `signalbox daemons admit " + client + "`."}
	case pb.ErrorCode_ERROR_CODE_VERSION_MISMATCH, pb.ErrorCode_ERROR_CODE_UNSUPPORTED:
		why = refusal.Reason{Cause: "version", Why: "it speaks another version of the protocol",
			Remedy: "Run the same version of Signalbox on both sides."}
	default:
		why = refusal.Reason{Cause: "protocol", Why: "its registration breaks a rule (" + label(d.Code) + ")",
			Remedy: "The daemon's log names the rule."}
	}
	id, _ := uuid.Parse(client) // valid, or empty and then nobody's
	v.svc.Refused.Note(refusal.Refusal{Reason: why, Peer: id, Transport: "websocket", Remote: remote})
}
