package copies

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"golang.org/x/text/unicode/norm"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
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

	root     *pb.StorageEntry // set by Nearest
	parent   *Machine         // that it is a copy of
	ofPolicy bool             // a policy keeps it up to date; after a restore, its source is a copy of it too
	rank     int              // lower is better
	byName   bool             // the path fits only without the folder's directory
}

// ResourceID is that of the folder.
func (k *Keeper) ResourceID() string { return k.Summary.GetResource().GetResourceId() }

// Keepers finds the folders in which a path lies: the copies first, and of those the ones that are online. The path begins with the
// name of a folder, or with its root. daemon may be uuid.Nil. NotFound: there is none.
func (s *Service) Keepers(ctx context.Context, typed string, daemon uuid.UUID) (list []*Keeper, err error) {
	typed = strings.Trim(path.Clean("/"+typed), "/")
	err = s.store.View(ctx, func(tx store.Reader) error {
		list = nil
		machines, err := selectMachines(tx)
		if err != nil {
			return err
		}
		machine := func(no int64) *Machine {
			if i := slices.IndexFunc(machines, func(m *Machine) bool { return m.No == no }); i >= 0 {
				return machines[i]
			}
			return nil
		}
		folders, _, origins, err := selectFolders(tx)
		if err == nil {
			err = addUnhashed(tx, machines, folders)
		}
		for at, f := range folders {
			k := &Keeper{Daemon: machine(at.daemonNo), Summary: f.summary}
			k.Path, k.byName = pathIn(f.summary, typed)
			if err != nil || k.Path == "" || k.Daemon == nil {
				continue
			}
			var sourceNo int64
			sourceNo, err = selectKeeper(tx, k)
			if !archive.IsAsOf(origins[at].resource) {
				sourceNo = cmp.Or(sourceNo, origins[at].daemonNo)
			}
			k.parent, list = machine(sourceNo), append(list, k)
		}
		return err
	})
	if slices.ContainsFunc(list, func(k *Keeper) bool { return !k.byName && k.parent != nil }) {
		list = slices.DeleteFunc(list, func(k *Keeper) bool { return k.byName })
	}
	direct := map[*Keeper]bool{}
	for _, k := range list {
		k.Source, direct[k] = origin(k, list), k.parent == origin(k, list)
	}
	list = slices.DeleteFunc(list, func(k *Keeper) bool { return daemon != uuid.Nil && k.Daemon.ID != daemon })
	if err == nil && len(list) == 0 {
		err = fault.New(fault.NotFound, "%q is in no listed folder; begin with the folder's name, as in photos/2026/a.jpg", archive.Clip(typed, 200)).At("path")
	}
	for _, k := range list {
		ready := k.ofPolicy && k.Daemon.Online && !k.Daemon.Away.Disk
		k.rank = slices.Index([]bool{ready && direct[k], ready, k.ofPolicy, k.Source != nil && k.Daemon.Online, k.Source != nil, k.Daemon.Online, true}, true)
	}
	slices.SortFunc(list, func(a, b *Keeper) int {
		return cmp.Or(a.rank-b.rank, cmp.Compare(a.Daemon.Name, b.Daemon.Name), cmp.Compare(FolderPath(a.Summary), FolderPath(b.Summary)))
	})
	return list, err
}

// addUnhashed adds the folders that have just changed. No list has them until they are hashed, but their versions are there.
func addUnhashed(tx store.Reader, machines []*Machine, folders map[place]*listedFolder) error {
	for _, m := range machines {
		unhashed, err := inventory.SelectUnhashed(tx, m.No)
		if err != nil {
			return err
		}
		for _, summary := range unhashed.Named {
			folders[place{m.No, summary.GetResource().GetResourceId()}] = &listedFolder{summary: summary}
		}
	}
	return nil
}

// origin follows the policies back to the original. Of two folders that jobs have copied in both directions, neither is known to be it.
func origin(k *Keeper, all []*Keeper) *Machine {
	for range all {
		i := slices.IndexFunc(all, func(other *Keeper) bool { return other.Daemon == k.parent })
		switch {
		case i >= 0 && all[i].ofPolicy && k.ofPolicy:
			k = all[i]
		case i >= 0 && !k.ofPolicy && (all[i].ofPolicy || all[i].parent == k.Daemon):
			return nil
		default:
			return k.parent
		}
	}
	return nil
}

// pathIn is a typed path as the tree of a folder has it; "" if it does not lie in the folder.
func pathIn(s *pb.ResourceSummary, typed string) (_ string, byName bool) {
	name := inventory.NameOf(s)
	parts := strings.Split(typed, "/")
	for i, top := range []string{FolderPath(s), path.Join(s.GetRelativeDir(), name), name} {
		n := strings.Count(top, "/") + 1
		if len(parts) >= n && norm.NFC.String(path.Join(parts[:n]...)) == norm.NFC.String(top) {
			inTree := path.Join(name, path.Join(parts[n:]...))
			if pathrule.CheckSpelled(inTree) != nil {
				inTree = pathrule.Spell(inTree)
			}
			return inTree, i == 2
		}
	}
	return "", false
}

// Versions asks a keeper for the old versions at or below its path.
func (s *Service) Versions(ctx context.Context, k *Keeper) (list []*pb.FileVersion, err error) {
	if !k.KeepsVersions {
		return nil, fault.New(fault.Conflict, "daemon %s is too old to list versions; upgrade it", k.Daemon.Name)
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

// askKeeper waits a little for a daemon that is hashing the folder, as it does just after a job.
func (s *Service) askKeeper(ctx context.Context, k *Keeper, q *pb.InventoryQuery) (inventory.Result, error) {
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
		if !ok {
			return result, err
		}
		if refused.Detail.GetCode() != pb.ErrorCode_ERROR_CODE_BUSY || waiting.Err() != nil {
			return result, fault.New(fault.Unavailable, "daemon %s: %s", k.Daemon.Name, refused.Detail.GetMessage())
		}
		loop.Sleep(waiting, s.o.Clock, askAgain.Initial)
	}
}

// Before is the last time as of which a folder has the version that was retired at a time.
func Before(retired time.Time) time.Time { return retired.Add(-time.Microsecond) }
