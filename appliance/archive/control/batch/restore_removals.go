package batch

import (
	"context"
	"errors"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/store"
)

// Removal is a folder at the destination of a restore that may not have existed at its time.
type Removal struct {
	Name       string `json:"name"` // as in Part
	ResourceID string `json:"resource_id"`
	Bytes      uint64 `json:"bytes"`
}

const codeRemoval = "removal"

// due are the removals that the checked parts leave. A directory of which nothing had a copy at that time has none: its backup began later.
func (r *Restore) due(parts []Item) []Removal {
	existed, begun := map[string]bool{}, map[string]bool{}
	for _, it := range parts {
		dir := path.Dir(it.Name)
		existed[it.Name] = existed[it.Name] || it.Agreed.Code != CodeNotCopiedYet
		begun[dir] = begun[dir] || existed[it.Name]
	}
	return slices.DeleteFunc(slices.Clone(r.Removals), func(x Removal) bool {
		hasBegun, hasParts := begun[path.Dir(x.Name)] // a retry may have no parts
		return existed[itemName(x.Name)] || hasParts && !hasBegun
	})
}

// addRemovals completes the preview of a restore. After a restart, items may have them already.
func (p *previewer) addRemovals(ctx context.Context, items []Item) error {
	if p.wish.Restore == nil || slices.ContainsFunc(items, func(it Item) bool { return it.Agreed.Removal }) {
		return nil
	}
	due := p.wish.Restore.due(items)
	if len(due) == 0 {
		return nil
	}
	return p.update(ctx, "removals", func(tx *store.Tx) error {
		if b, err := ByNo(tx, p.batch.No); err != nil || b.State != Previewing {
			return err
		}
		for _, x := range due {
			// It waits in the lane of adoptions, which also need one daemon and no route.
			req := job.Request{Operation: adoptJob, Source: p.target.ID, Target: p.target.ID, ResourceID: x.ResourceID,
				Origin: job.Origin{Batch: p.batch.ID, Reason: "it moves to the trash"}}
			it := Item{BatchNo: p.batch.No, State: Queued, SourceNo: p.target.No, TargetNo: p.target.No, Name: itemName(x.Name), Bytes: x.Bytes,
				Request: req, Agreed: Agreed{Removal: true, Trashed: x.Bytes}}
			if err := insertItem(tx, &it); err != nil {
				return err
			}
		}
		return nil
	})
}

// remove carries out such an item. Repeating that after a crash does no harm: the trash has the batch's ID, and nothing in it is replaced.
func (q *Queue) remove(ctx context.Context, b *Batch, it *Item) error {
	query := &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE, Trash: &pb.TrashRequest{ResourceId: it.Request.ResourceID, TrashId: b.ID.String()}}
	_, wait, err := q.o.Inventory.Query(ctx, it.Request.Target, query, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW)
	if err == nil {
		_, err = wait(ctx)
	}
	if refusal, ok := errors.AsType[*inventory.QueryError](err); ok {
		return q.setBack(ctx, it, refusal.Detail)
	}
	if err != nil {
		return q.setBack(ctx, it, detailOf(err))
	}
	return q.update(ctx, "removed", func(tx *store.Tx) error {
		it.end(Done, "it is in .archive-control/trash/"+b.ID.String(), tx.Now())
		_, err := updateItem(tx, it, Queued)
		return err
	})
}
