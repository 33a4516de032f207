package batch

import (
	"context"
	"errors"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/human"
)

// Links are those of a root that no folder's job brings back.
type Links struct {
	Record copies.LinkRecord `json:"record"`
	Root   string            `json:"root"`
	Dir    string            `json:"dir,omitempty"` // of a restore beside the folders
	Count  int               `json:"count"`
	Differ bool              `json:"differ,omitempty"` // from those that it had before the restore
}

// linkItems leaves out a directory that has its links, and whose folders nothing changes.
func (p *previewer) linkItems(others []Item) (items []Item) {
	for _, links := range p.wish.Restore.Links {
		name := path.Join(links.Root, links.Dir)
		changes := slices.ContainsFunc(others, func(it Item) bool { return path.Dir(it.Name) == name && it.State == Queued })
		if changes || links.Differ {
			reason := "the directory gets back " + human.Count(links.Count, "link")
			items = append(items, p.joblessItem(name, "", reason, Agreed{Links: &links}))
		}
	}
	return items
}

// makeLinks carries out such an item. It lists the folders afterwards, so that the links are recorded again.
func (q *Queue) makeLinks(ctx context.Context, it *Item) error {
	x := it.Agreed.Links
	links, err := q.o.Inventory.Links(ctx, x.Record.Keeper, x.Record.Request(), pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW)
	if err != nil {
		return q.setBack(ctx, it, queryDetail(err))
	}
	var queries []*pb.InventoryQuery
	for _, part := range archive.LinkParts(links) {
		queries = append(queries, inventory.LinkQuery(&pb.LinkRequest{Action: pb.LinkAction_LINK_ACTION_MAKE, RootId: x.Root, Dir: x.Dir, Links: part}))
	}
	queries = append(queries, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES})
	return q.carryOut(ctx, it, "", queries...)
}

// queryDetail prefers the daemon's own words.
func queryDetail(err error) *pb.ErrorDetail {
	if refusal, ok := errors.AsType[*inventory.QueryError](err); ok {
		return refusal.Detail
	}
	return detailOf(err)
}
