package copies

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
)

// nearest picks the keeper to restore from. One of a worse rank, such as the copy of a copy, is used if the better ones have neither
// the path nor a version of it. The time that it returns is the one to restore; for the zero time, the latest at which the path had files.
func (s *Service) nearest(ctx context.Context, keepers []*Keeper, at time.Time) (*Keeper, time.Time, error) {
	first := keepers[0]
	byRank := map[int][]*Keeper{}
	unasked := ""
	for _, k := range keepers {
		switch {
		case k.Source != first.Source || !k.KeepsVersions:
		case !k.Daemon.Online || k.Daemon.Away.Disk && k.rank != first.rank:
			unasked += "; the copy at " + k.Daemon.Name + " may have it, but is offline"
		default:
			byRank[k.rank] = append(byRank[k.rank], k)
		}
	}
	for _, rank := range slices.Sorted(maps.Keys(byRank)) {
		if k, last, err := s.lastUpdated(ctx, byRank[rank], at); k != nil || err != nil {
			return k, last, err
		}
	}
	return nil, at, s.noSuchFile(ctx, first, unasked)
}

// lastUpdated picks, of keepers of one rank, the one that lacks least and had followed its source furthest by a time. Another may have been in a drawer.
// Of those with the same files, it picks the one whose disk keeps modes and links. It returns nil if none ever had the path.
func (s *Service) lastUpdated(ctx context.Context, keepers []*Keeper, at time.Time) (*Keeper, time.Time, error) {
	first := keepers[0]
	by := at
	if at.IsZero() {
		by = s.o.Clock.Now()
	}
	updates, err := s.lastUpdates(ctx, keepers, by)
	if err != nil {
		return nil, at, err
	}
	slices.SortStableFunc(keepers, func(a, b *Keeper) int {
		return cmp.Or(cmp.Compare(a.short.files, b.short.files), updates[b].copiedAt.Compare(updates[a].copiedAt),
			cmp.Compare(a.short.leftovers, b.short.leftovers), updates[b].followedAt.Compare(updates[a].followedAt))
	})
	timeFor := func(k *Keeper) (time.Time, error) {
		if !at.IsZero() || !strings.Contains(first.Path, "/") {
			return by, nil
		}
		return s.lastSeen(ctx, k)
	}
	for i, k := range keepers {
		last, err := timeFor(k)
		if err != nil {
			return nil, at, err
		}
		if last.IsZero() {
			continue
		}
		for _, other := range keepers[i+1:] {
			if DiskLosses(other.root) >= DiskLosses(k.root) || other.short.files > k.short.files {
				continue
			}
			// A copy that cannot be asked is not known to be as current, and must not stop the restore.
			then, err := timeFor(other)
			if err == nil && !then.IsZero() && s.asCurrent(ctx, other, then, k, last) {
				k, last = other, then
			}
		}
		return k, last, nil
	}
	return nil, at, nil
}

// lastSeen is the latest time at which a keeper had files at its path: now, or just before the last of them was deleted. It is zero
// if it has neither those nor a directory.
func (s *Service) lastSeen(ctx context.Context, k *Keeper) (time.Time, error) {
	now := s.o.Clock.Now()
	files, anything, err := s.contents(ctx, k)
	if err != nil || files {
		return now, err
	}
	versions, err := s.Versions(ctx, k)
	if err == nil && len(versions) == 0 && anything { // an empty directory
		return now, nil
	}
	if err != nil || len(versions) == 0 {
		return time.Time{}, err
	}
	last := slices.MaxFunc(versions, func(a, b *pb.FileVersion) int { return a.GetRetiredAt().AsTime().Compare(b.GetRetiredAt().AsTime()) })
	return Before(last.GetRetiredAt().AsTime()), nil
}

// contents reports whether a keeper has files at or below its path, and whether it has any entry there.
func (s *Service) contents(ctx context.Context, k *Keeper) (files, anything bool, err error) {
	err = s.eachEntry(ctx, k, func(e *pb.FileEntry) { files, anything = files || inventory.IsFile(e), true })
	return files, anything, err
}

// eachEntry fetches a keeper's tree, and visits what is at or below its path.
func (s *Service) eachEntry(ctx context.Context, k *Keeper, visit func(*pb.FileEntry)) error {
	if _, err := s.askKeeper(ctx, k, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE}); err != nil {
		return err
	}
	tree, err := s.o.Inventory.Tree(ctx, k.Daemon.ID, k.ResourceID())
	if err != nil {
		return err
	}
	return s.o.Inventory.EachFile(ctx, tree, func(e *pb.FileEntry) error {
		if strings.HasPrefix(e.GetPath()+"/", k.Path+"/") {
			visit(e)
		}
		return nil
	})
}
