package inventory

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/store"
)

var _ command.Handler = (*Inventory)(nil)

// CommandAcked implements command.Handler.
func (i *Inventory) CommandAcked(tx *store.Tx, link archive.Link, row command.Row, ack *pb.CommandAck) error {
	if row.State == command.Accepted {
		return i.Accepted(tx, link, row.No)
	}
	if row.State == command.Rejected || row.State == command.Conflict {
		return i.Rejected(tx, row.No, ack.GetError())
	}
	return nil
}

// CommandExhausted implements command.Handler.
func (i *Inventory) CommandExhausted(tx *store.Tx, row command.Row) error {
	return i.Exhausted(tx, row.No)
}

// MaySend implements command.Handler.
func (i *Inventory) MaySend(tx store.Reader, _ archive.Link, row command.Row) (bool, error) {
	return i.maySend(tx, row.No)
}

// HeldBecause implements command.Explainer.
func (i *Inventory) HeldBecause(tx store.Reader, row command.Row) (string, error) {
	if ok, err := i.maySend(tx, row.No); err != nil || ok {
		return "", err
	}
	return "The daemon is at its limit of concurrent inventory queries.", nil
}
