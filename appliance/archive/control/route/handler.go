package route

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/store"
)

var _ command.Handler = (*Routes)(nil)

// CommandAcked implements command.Handler.
func (r *Routes) CommandAcked(tx *store.Tx, _ archive.Link, row command.Row, ack *pb.CommandAck) error {
	s, ok, err := sideOfCommand(tx, row.ID)
	switch {
	case !ok || s.Latest == row.ID && s.unasked():
		return err
	case row.State != command.Accepted:
		return r.refused(tx, &s, row, ack.GetError())
	case s.Latest != row.ID:
		return nil // a removal is answered by an update
	}
	s.Accepted = true
	if s.LastSequence <= s.FreshAfter {
		s.Error = nil // it was of the wait for this answer
	}
	return r.save(tx, &s)
}

// refused notes that a daemon has refused a command about the side.
func (r *Routes) refused(tx *store.Tx, s *Side, row command.Row, detail *pb.ErrorDetail) error {
	if detail.GetCode() == 0 {
		detail = &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_INTERNAL, Message: "the daemon refused without a reason"}
	}
	switch {
	case s.Remove == row.ID && detail.GetCode() == pb.ErrorCode_ERROR_CODE_NOT_FOUND:
		s.State = pb.RouteState_ROUTE_STATE_REMOVED
	case s.Remove == row.ID:
		s.Error = detail
	default:
		s.Accepted, s.Error = false, detail
	}
	if detail.GetCode() == pb.ErrorCode_ERROR_CODE_STALE_SEQUENCE {
		return r.quarantine(tx, s, "the daemon and the server are at different sequence numbers")
	}
	return r.save(tx, s)
}

// CommandExhausted implements command.Handler. A late answer still counts; Test lets the same command go out again.
func (r *Routes) CommandExhausted(tx *store.Tx, row command.Row) error {
	s, ok, err := sideOfCommand(tx, row.ID)
	if !ok || s.Latest == row.ID && (s.Accepted || s.unasked()) {
		return err
	}
	s.Error = &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_TIMEOUT, Retryable: true,
		Message: "the daemon did not acknowledge the command; test the route to send it again"}
	return r.save(tx, &s)
}

// MaySend implements command.Handler: route commands wait for nothing. The commands of one daemon go out in their order,
// and a repeated one is recognised by its ID.
func (r *Routes) MaySend(store.Reader, archive.Link, command.Row) (bool, error) { return true, nil }
