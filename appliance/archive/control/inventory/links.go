package inventory

import (
	"context"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
)

// LinkQuery is the query that carries a request.
func LinkQuery(q *pb.LinkRequest) *pb.InventoryQuery {
	return &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_ORIGINS, Links: q}
}

// Links asks a daemon with archive.CapVersions to list or recall those of a root, and waits for them.
func (i *Inventory) Links(ctx context.Context, daemon uuid.UUID, q *pb.LinkRequest, purpose pb.InventoryPurpose) (list []*pb.RootLink, err error) {
	_, wait, err := i.Query(ctx, daemon, LinkQuery(q), purpose)
	if err != nil {
		return nil, err
	}
	result, err := wait(ctx)
	if err != nil {
		return nil, err
	}
	err = i.Staged(ctx, result.RequestNo, func(c *pb.InventoryChunk) error {
		list = append(list, c.GetOrigins().GetLinks()...)
		return nil
	})
	return list, err
}
