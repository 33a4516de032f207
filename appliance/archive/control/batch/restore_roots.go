package batch

import (
	"context"
	"fmt"
	"path"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
)

// Root is the directory that the folders of a root are restored into, with the attributes that it is to have.
type Root struct {
	ID      string    `json:"id"`
	Dir     string    `json:"dir,omitempty"` // of a restore beside the folders
	Mode    uint32    `json:"mode"`
	UID     uint32    `json:"uid"`
	GID     uint32    `json:"gid"`
	Mtime   time.Time `json:"mtime"`
	Differs bool      `json:"differs,omitempty"` // from what it had before the restore
}

// rootItems leaves out a directory that nothing changes, and one of which nothing comes back.
func (p *previewer) rootItems(others []Item) (items []Item) {
	for _, root := range p.wish.Restore.Roots {
		name := path.Join(root.ID, root.Dir)
		hasParts, changes, isThere := false, false, false
		for _, it := range others {
			changes = changes || it.Agreed.Links != nil && it.Name == name
			if path.Dir(it.Name) != name {
				continue
			}
			hasParts = true
			changes = changes || it.State == Queued
			isThere = isThere || it.State == Skipped && it.Agreed.Code != CodeNotCopiedYet
		}
		isRetry := !hasParts
		if changes || root.Differs && (isThere || isRetry) {
			reason := fmt.Sprintf("the directory itself gets its owner, its time and mode %04o", root.Mode)
			items = append(items, p.joblessItem(name, "", reason, Agreed{Root: &root}))
		}
	}
	return items
}

// setRoot carries out such an item.
func (q *Queue) setRoot(ctx context.Context, it *Item) error {
	root := it.Agreed.Root
	state := &pb.DirectoryState{Path: root.Dir, Ownership: &pb.Ownership{Mode: root.Mode, Uid: root.UID, Gid: root.GID}, Mtime: timestamppb.New(root.Mtime)}
	return q.carryOut(ctx, it, "", &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE,
		SetDirectory: &pb.DirectoryRequest{RootId: root.ID, State: state}})
}
