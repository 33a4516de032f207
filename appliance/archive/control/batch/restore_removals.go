package batch

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/human"
)

// Removal is a folder at the destination of a restore that may not have existed at its time.
type Removal struct {
	Name       string `json:"name"` // as in Part
	ResourceID string `json:"resource_id"`
	Bytes      uint64 `json:"bytes"`
	RootPath   string `json:"root_path,omitempty"` // as in pb.StorageEntry
}

const (
	codeRemoval = "removal"
	codeUndo    = "undo_removals"
)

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

func (p *previewer) removalItems(parts []Item) (items []Item) {
	for _, x := range p.wish.Restore.due(parts) {
		items = append(items, p.joblessItem(x.Name, x.ResourceID, "it moves to the trash", Agreed{Removal: true, Trashed: x.Bytes}))
	}
	return items
}

// remove carries out such an item. Repeating that does no harm: the trash has the batch's ID, and nothing in it is replaced. It lists
// the folder afterwards, so that policies know it to be gone.
func (q *Queue) remove(ctx context.Context, b *Batch, it *Item) error {
	id := it.Request.ResourceID
	return q.carryOut(ctx, it, "it is in "+layout.TrashDir(b.ID.String()),
		&pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE, Trash: &pb.TrashRequest{ResourceId: id, TrashId: b.ID.String()}},
		&pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, ResourceIds: []string{id}})
}

// undoRemarks have a command for each directory that moves its folders back, and replaces nothing.
func (r *Restore) undoRemarks(batchID uuid.UUID, items []Item) (list []Remark) {
	queued, said := map[string]bool{}, map[string]bool{}
	for _, it := range items {
		queued[it.Request.ResourceID] = it.Agreed.Removal && it.State == Queued
	}
	for _, x := range r.Removals {
		parent := path.Dir(x.Name)
		if !queued[x.ResourceID] || said[parent] || x.RootPath == "" {
			continue
		}
		said[parent] = true
		_, dir, _ := strings.Cut(parent, "/")
		inRoot := func(name string) string { return human.ShellWord(pathrule.Raw(path.Join(x.RootPath, name))) }
		list = append(list, Remark{Code: codeUndo, Text: fmt.Sprintf("to undo the moves to the trash, run this on that machine: "+
			"`find %s -mindepth 1 -maxdepth 1 ! -name %s -exec mv -n -t %s {} +`",
			inRoot(path.Join(layout.TrashDir(batchID.String()), dir)), beneath.ControlDir, inRoot(dir))})
	}
	return list
}
