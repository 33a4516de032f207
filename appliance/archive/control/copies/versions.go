package copies

import (
	"context"
	"errors"
	"path"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
)

// Keeper is a listed folder that may have old versions of a path.
type Keeper struct {
	Daemon  *Machine
	Summary *pb.ResourceSummary
	// Path is as in the folder's tree: it begins with the folder's name.
	Path string
	// Source is the daemon with the original, also through a chain of policies; nil if that is not known.
	Source *Machine
	// KeepsVersions: its daemon has archive.CapVersions.
	KeepsVersions bool

	// Ignore has the patterns of its policy, or else those of system litter.
	Ignore []string

	root        *pb.StorageEntry
	parent      *Machine    // that it is a copy of
	from        *Keeper     // the folder there, if that is listed
	home        Location    // of the original; zero if that is not known
	formerNames []string    // of the folder
	otherNames  []Location  // that the original has now, and the copy not yet
	original    bool        // another keeper is its copy
	unadopted   bool        // a backup has found it in the place of a copy, and nothing shows that it is one
	ofPolicy    bool        // a policy keeps it up to date; after a restore, its source is a copy of it too
	terms       policyTerms // of that policy
	servesBare  bool        // its daemon has archive.CapBare
	corrupt     int         // files
	rank        int         // lower is better

	recorded *pb.FolderOrigin // by its daemon; nil if that was not asked, or has nothing

	// Set in the result of a search.
	typedName string    // of the folder
	named     bool      // the path names its daemon
	asked     Location  // the daemon and root that the path names, if the origin is not known
	deletedAt time.Time // when its original was found deleted; only Find sets it
	short     shortfall
	damage    damage
}

func (k *Keeper) isCopy() bool { return k.Source != nil }

func (k *Keeper) isReachable() bool { return k.Daemon.Online && !k.Daemon.Away.Disk }

// isStray reports a folder that is known neither as a copy nor as an original.
func (k *Keeper) isStray() bool { return !k.isCopy() && !k.original }

// isContent is false for what no policy would copy by itself.
func (k *Keeper) isContent() bool {
	name, dir := inventory.NameOf(k.Summary), k.Summary.GetRelativeDir()
	litter := IsLitter(k.Summary) || archive.IsRestoredDir(name) || archive.IsRestoredDir(dir)
	return k.isCopy() || !litter && (!NoContent(k.Summary) || k.servesBare && IsBare(k.Summary))
}

// placeOf is the place of the same kind of resource at another location.
func (k *Keeper) placeOf(at Location) place {
	if archive.IsLink(k.Summary) {
		return at.linkPlace()
	}
	return at.place()
}

func (k *Keeper) isAt(other *Keeper) bool {
	return k.Daemon == other.Daemon && k.ResourceID() == other.ResourceID()
}

func (k *Keeper) location() Location { return Location{k.Daemon.No, FolderPath(k.Summary)} }

// places are all by which a user may know the folder: now, or before it was renamed.
func (k *Keeper) places(former bool) (list []Location) {
	now := []Location{k.location()}
	if k.home.Path != "" {
		now = append(now, k.home)
	}
	if !former {
		return append(now, k.otherNames...)
	}
	for _, name := range k.formerNames {
		for _, at := range now {
			list = append(list, Location{at.DaemonNo, path.Join(path.Dir(at.Path), name)})
		}
	}
	return list
}

// FullPath is Path with daemon, root and directory, which no other folder fits.
func (k *Keeper) FullPath() string { return k.FullPathOf(k.Path) }

// FullPathOf is the same for any path of its tree.
func (k *Keeper) FullPathOf(treePath string) string {
	return k.Daemon.Name + ":" + path.Join(path.Dir(FolderPath(k.Summary)), treePath)
}

// ResourceID is that of the folder.
func (k *Keeper) ResourceID() string { return k.Summary.GetResource().GetResourceId() }

// Versions asks a keeper for the old versions at or below its path.
func (s *Service) Versions(ctx context.Context, k *Keeper) (list []*pb.FileVersion, err error) {
	if !k.KeepsVersions {
		return nil, fault.New(fault.Conflict, "daemon %s has a torrent client, and keeps no versions", k.Daemon.Name)
	}
	result, err := s.askKeeper(ctx, k, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_VERSIONS, Path: k.Path})
	if err != nil {
		return nil, err
	}
	return list, s.o.Inventory.Staged(ctx, result.RequestNo, func(c *pb.InventoryChunk) error {
		list = append(list, c.GetVersions().GetEntries()...)
		return nil
	})
}

// History is Versions with the files of a deleted original.
func (s *Service) History(ctx context.Context, k *Keeper) ([]*pb.FileVersion, error) {
	list, err := s.Versions(ctx, k)
	if err != nil {
		return nil, err
	}
	deleted, err := s.deletedFiles(ctx, k)
	return append(list, deleted...), err
}

// deletedFiles lists the files at or below a keeper's path if its original was deleted whole, as a loose file always is. No refresh
// turns those into old versions: the copy stays as it is.
func (s *Service) deletedFiles(ctx context.Context, k *Keeper) (list []*pb.FileVersion, err error) {
	if k.deletedAt.IsZero() {
		return nil, nil
	}
	err = s.eachEntry(ctx, k, func(e *pb.FileEntry) {
		if inventory.IsFile(e) {
			list = append(list, &pb.FileVersion{Path: e.GetPath(), RetiredAt: timestamppb.New(k.deletedAt), Deleted: true,
				Bytes: e.GetLogicalBytes(), Mtime: e.GetMtime()})
		}
	})
	return list, err
}

// askKeeper waits a little for a daemon that is hashing the folder, as it does just after a job.
func (s *Service) askKeeper(ctx context.Context, k *Keeper, q *pb.InventoryQuery) (inventory.Result, error) {
	result, err := s.queryKeeper(ctx, k, q)
	if refused, ok := errors.AsType[*inventory.QueryError](err); ok {
		return result, fault.New(fault.Unavailable, "daemon %s: %s", k.Daemon.Name, refused.Detail.GetMessage())
	}
	return result, err
}

// queryKeeper is askKeeper for a caller that tells the daemon's refusals apart.
func (s *Service) queryKeeper(ctx context.Context, k *Keeper, q *pb.InventoryQuery) (inventory.Result, error) {
	if q.ResourceIds == nil {
		q.ResourceIds = []string{k.ResourceID()}
	}
	waiting, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	for {
		_, wait, err := s.o.Inventory.Query(ctx, k.Daemon.ID, proto.CloneOf(q), pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT)
		if err != nil {
			return inventory.Result{}, err
		}
		result, err := wait(ctx)
		refused, ok := errors.AsType[*inventory.QueryError](err)
		if !ok || refused.Detail.GetCode() != pb.ErrorCode_ERROR_CODE_BUSY || waiting.Err() != nil {
			return result, err
		}
		loop.Sleep(waiting, s.o.Clock, askAgain.Initial)
	}
}

// Before is the last time as of which a folder has the version that was retired at a time.
func Before(retired time.Time) time.Time { return retired.Add(-time.Microsecond) }
