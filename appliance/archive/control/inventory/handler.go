package inventory

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/store"
)

var _ command.Handler = (*Inventory)(nil)

// CommandAcked implements command.Handler. Once a daemon has durably accepted a query, the answer is due.
func (i *Inventory) CommandAcked(tx *store.Tx, _ archive.Link, row command.Row, ack *pb.CommandAck) error {
	r, ok, err := requestOfQuery(tx, row.Daemon.No, row.ID)
	switch {
	case !ok || row.State == command.Accepted && r.Chunks > 0:
		return err
	case row.State == command.Accepted:
		return i.expectBy(tx, &r, FirstChunk)
	case ack.GetError().GetCode() == 0:
		return i.fail(tx, &r, &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_INTERNAL, Message: "the daemon refused the query without a reason"})
	}
	return i.fail(tx, &r, ack.GetError())
}

// CommandExhausted implements command.Handler.
func (i *Inventory) CommandExhausted(tx *store.Tx, row command.Row) error {
	r, ok, err := requestOfQuery(tx, row.Daemon.No, row.ID)
	if !ok {
		return err
	}
	return i.fail(tx, &r, transient(pb.ErrorCode_ERROR_CODE_TIMEOUT, "the daemon did not acknowledge the query"))
}

// MaySend implements command.Handler: a daemon has at most MaxOpen queries to answer at a time (archive 5.2). One that was sent
// before has its slot.
func (i *Inventory) MaySend(tx store.Reader, _ archive.Link, row command.Row) (bool, error) {
	if row.EverSent() {
		return true, nil
	}
	taken, err := countSentRequests(tx, row.Daemon.No)
	return taken < MaxOpen, err
}

// HeldBecause implements command.Explainer.
func (i *Inventory) HeldBecause(tx store.Reader, row command.Row) (string, error) {
	if ok, err := i.MaySend(tx, archive.Link{}, row); err != nil || ok {
		return "", err
	}
	return "The daemon is at its limit of concurrent inventory queries.", nil
}
