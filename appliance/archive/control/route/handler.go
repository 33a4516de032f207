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
	if row.State == command.Accepted {
		return r.commandAccepted(tx, row.ID)
	}
	if row.State == command.Rejected || row.State == command.Conflict {
		return r.commandRejected(tx, row.ID, ack.GetError())
	}
	return nil
}

// CommandExhausted implements command.Handler.
func (r *Routes) CommandExhausted(tx *store.Tx, row command.Row) error {
	return r.commandExhausted(tx, row.ID)
}

// MaySend implements command.Handler: route commands wait for nothing. The commands of one daemon go out in their order,
// and a repeated one is recognised by its ID.
func (r *Routes) MaySend(store.Reader, archive.Link, command.Row) (bool, error) { return true, nil }
