package copies

import (
	"context"
	"path"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/pathrule"
)

// DiskLosses counts which of modes and symbolic links a root is known not to keep.
func DiskLosses(root *pb.StorageEntry) (n int) {
	p := root.GetPublishing()
	if p != nil && !p.GetKeepsModes() {
		n++
	}
	if p != nil && !p.GetSupportsSymlink() {
		n++
	}
	return n
}

// CanStore is false for an entry that a root is known to be unable to hold.
func CanStore(root *pb.StorageEntry, name string, size uint64, symlink bool) bool {
	if symlink && root.GetPublishing() != nil && !root.GetPublishing().GetSupportsSymlink() {
		return false
	}
	return root.GetProfile() == nil || pathrule.CheckTarget(name, size, root.GetProfile()) == nil
}

// asCurrent reports whether k is proven to have the same files as newest, apart from those that the disk of newest cannot store.
func (s *Service) asCurrent(ctx context.Context, k *Keeper, at time.Time, newest *Keeper, newestAt time.Time) bool {
	type content struct{ digest, link string }
	wanted, spelled, profile := map[string]content{}, map[string]string{}, newest.root.GetProfile()
	err := s.eachFileAsOf(ctx, newest, newestAt, func(e *pb.FileEntry) {
		wanted[e.GetPath()] = content{e.GetSha256(), e.GetLinkText()}
		for name := e.GetPath(); name != "."; name = path.Dir(name) {
			spelled[pathrule.Fold(name, profile)] = name
		}
	})
	if err != nil {
		return false
	}
	same := true
	err = s.eachFileAsOf(ctx, k, at, func(e *pb.FileEntry) {
		if want, ok := wanted[e.GetPath()]; ok {
			same = same && want == content{e.GetSha256(), e.GetLinkText()}
			delete(wanted, e.GetPath())
			return
		}
		fits := CanStore(newest.root, e.GetPath(), e.GetLogicalBytes(), e.GetKind() == pb.FileKind_FILE_KIND_SYMLINK)
		for name := e.GetPath(); fits && name != "."; name = path.Dir(name) {
			other, taken := spelled[pathrule.Fold(name, profile)]
			fits = !taken || other == name
		}
		same = same && !fits
	})
	return err == nil && same && len(wanted) == 0
}

// treeAsOf fetches a keeper's folder as it was at a time.
func (s *Service) treeAsOf(ctx context.Context, k *Keeper, at time.Time) (inventory.Tree, error) {
	id := archive.AsOf(k.ResourceID(), at)
	if _, err := s.askKeeper(ctx, k, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE, ResourceIds: []string{id}}); err != nil {
		return inventory.Tree{}, err
	}
	return s.o.Inventory.Tree(ctx, k.Daemon.ID, id)
}

// eachFileAsOf visits the files and links that a keeper had at or below its path.
func (s *Service) eachFileAsOf(ctx context.Context, k *Keeper, at time.Time, visit func(*pb.FileEntry)) error {
	tree, err := s.treeAsOf(ctx, k, at)
	if err != nil {
		return err
	}
	return s.o.Inventory.EachFile(ctx, tree, func(e *pb.FileEntry) error {
		if inventory.IsFile(e) && strings.HasPrefix(e.GetPath()+"/", k.Path+"/") {
			visit(e)
		}
		return nil
	})
}
