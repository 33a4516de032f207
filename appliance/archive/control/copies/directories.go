package copies

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
)

// EachDirectory asks for the directories of a listed folder, and visits them by path. It visits none if the folder has other files by now.
func (s *Service) EachDirectory(ctx context.Context, x *Copy, visit func(*pb.DirectoryState)) error {
	k := &Keeper{Daemon: &Machine{ID: x.DaemonID, Name: x.Daemon}, Summary: x.Summary}
	if _, err := s.askKeeper(ctx, k, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE}); err != nil {
		return err
	}
	tree, err := s.o.Inventory.Tree(ctx, x.DaemonID, x.ResourceID)
	if err != nil || KeyOf(tree.Header.GetResource().GetIdentity()) != keyOfSummary(x.Summary) {
		return err
	}
	return s.o.Inventory.EachFile(ctx, tree, func(e *pb.FileEntry) error {
		if e.GetKind() == pb.FileKind_FILE_KIND_DIRECTORY && e.GetOwnership() != nil && e.GetMtime() != nil {
			visit(&pb.DirectoryState{Path: folder.Below(e.GetPath()), Ownership: e.GetOwnership(), Mtime: e.GetMtime()})
		}
		return nil
	})
}
