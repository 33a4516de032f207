package inventory

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Absences follows resources that stop being listed as they were. It is called in the transaction that stores an answer.
type Absences interface {
	// BeforeListed is called while the rows that the list replaces are still there. Rows of a later query than firstQuery stay.
	BeforeListed(tx *store.Tx, daemonNo, firstQuery int64, list []*pb.ResourceSummary) error
	// OnVanished is given the resources that this answer is the first to lack, what it leaves out until it is hashed, and
	// whether it is about all resources.
	OnVanished(tx *store.Tx, daemonNo int64, ids []string, unhashed *pb.Unhashed, full bool) error
	// OnTraced is given the last chunk of the answer to a query with footprints.
	OnTraced(tx *store.Tx, daemonNo int64, q *pb.InventoryQuery, last *pb.InventoryChunk) error
}
