package copies

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/store"
)

// can reports whether a daemon has a capability.
func (s *Service) can(ctx context.Context, m *Machine, capability string) (can bool, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		list, err := registry.DaemonCapabilities(tx, m.No)
		can = slices.Contains(list, capability)
		return err
	})
	return can, err
}

// askOrigins collects what the daemons have recorded of their copies, and adds those that do not respond to silent. at may be zero.
func (s *Service) askOrigins(ctx context.Context, machines []*Machine, silent map[int64]bool, at time.Time) (map[Location]*pb.FolderOrigin, error) {
	all := map[Location]*pb.FolderOrigin{}
	for _, m := range machines {
		can, err := s.can(ctx, m, archive.CapVersions)
		if err != nil {
			return nil, err
		}
		q := &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_ORIGINS}
		if !at.IsZero() {
			q.AsOf = timestamppb.New(at)
		}
		if can && m.Online && !silent[m.No] {
			silent[m.No] = s.readOrigins(ctx, m, q, all) != nil
		}
	}
	return all, nil
}

func (s *Service) readOrigins(ctx context.Context, m *Machine, q *pb.InventoryQuery, into map[Location]*pb.FolderOrigin) error {
	ctx, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	_, wait, err := s.o.Inventory.Query(ctx, m.ID, q, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW)
	if err != nil {
		return err
	}
	result, err := wait(ctx)
	if err != nil {
		return err
	}
	return s.o.Inventory.Staged(ctx, result.RequestNo, func(c *pb.InventoryChunk) error {
		for _, o := range c.GetOrigins().GetEntries() {
			into[Location{m.No, path.Join(o.GetRootId(), o.GetPath())}] = o
		}
		return nil
	})
}

// addOrigins lets a daemon's record stand in for the claim to a folder that the server knows nothing about.
func (c *catalog) addOrigins(origins map[Location]*pb.FolderOrigin) {
	for _, k := range c.keepers {
		if k.recorded = origins[k.location()]; k.recorded == nil {
			continue
		}
		for _, former := range k.recorded.GetFormerNames() {
			k.formerNames = append(k.formerNames, former.GetName())
		}
		if c.knowsOrigin(k) || k.recorded.GetDaemon() == k.Daemon.Name {
			continue
		}
		k.parent, k.ofPolicy = c.machineOf(k.recorded), true
		home := Location{k.parent.No, path.Join(k.recorded.GetSourceRootId(), k.recorded.GetSourceDir(), k.Path)}
		if !c.claims.Has(k.location(), home) {
			c.claims.To[k.location()] = append(c.claims.To[k.location()], Claim{Copy: k.location(), Source: home, SourceDaemon: k.parent.Name})
		}
	}
}

// addUnadopted gives an origin to each existing copy that a backup has found in its place, and whose first refresh is still held.
func (c *catalog) addUnadopted() {
	for _, k := range c.keepers {
		own := c.lastComparison(k)
		if own == nil || k.parent != nil || !k.terms.IsBackup || c.machine(own.DaemonNo) == nil {
			continue
		}
		k.parent, k.ofPolicy, k.unadopted = c.machine(own.DaemonNo), true, true
		home := Location{k.parent.No, k.location().Path}
		c.claims.To[k.location()] = append(c.claims.To[k.location()], Claim{Copy: k.location(), Source: home, SourceDaemon: k.parent.Name})
	}
}

// knowsOrigin is false too for a copy that a policy has compared and not adopted. On a new machine, programs make folders under the
// old names before anything is restored.
func (c *catalog) knowsOrigin(k *Keeper) bool {
	at := k.location().place()
	if len(c.compared[at]) == 0 {
		return k.parent != nil
	}
	isSource := slices.ContainsFunc(c.compared[at], func(r *Comparison) bool { return r.source() == at })
	return k.ofPolicy || isSource || k.parent != nil && k.parent.Name != k.recorded.GetDaemon()
}

// machineOf is the daemon that has the name of an origin's now. If none has, the catalog gets a former one, so that its paths can be typed.
func (c *catalog) machineOf(o *pb.FolderOrigin) *Machine {
	i := slices.IndexFunc(c.machines, func(m *Machine) bool { return m.Name == o.GetDaemon() })
	if i < 0 {
		m := &Machine{No: -int64(len(c.former) + 1), ID: uuid.New(), Name: o.GetDaemon()}
		i, c.machines, c.former = len(c.machines), append(c.machines, m), append(c.former, m)
	}
	m := c.machines[i]
	if slices.Contains(c.former, m) && c.root(m.No, o.GetSourceRootId()) == nil {
		c.roots[m.No] = append(c.roots[m.No], &pb.StorageEntry{RootId: o.GetSourceRootId(), Path: o.GetSourceRootPath()})
	}
	return m
}

// wasGone reports a folder that its owner had deleted or evicted at a time; zero stands for now.
func (c *catalog) wasGone(home Location, copies []*Keeper, at time.Time) bool {
	source := copies[0].placeOf(home)
	if c.wasDeleted(source, at) {
		return true
	}
	return slices.ContainsFunc(copies, func(k *Keeper) bool {
		a := archive.AbsenceAt(k.recorded, cmp.Or(at, archive.Latest))
		return a != nil && !archive.IsEmptied(a) && (!at.IsZero() || c.byPlace[source] == nil)
	})
}

// pastWarnings say how the restored folders are known to differ from the originals of the time.
func (c *catalog) pastWarnings(r *Restoration, at time.Time) (list []string) {
	var refilled []string
	for _, f := range r.Folders {
		o, name := f.From.recorded, inventory.NameOf(f.From.Summary)
		i := slices.IndexFunc(o.GetFormerNames(), func(n *pb.FormerName) bool { return n.GetUntil().AsTime().After(at) })
		if i >= 0 && !at.IsZero() && !f.AsOriginal {
			list = append(list, fmt.Sprintf("%s was called %s at that time, and is restored under its present name", name, o.GetFormerNames()[i].GetName()))
		}
		if slices.ContainsFunc(o.GetAbsences(), func(a *pb.SourceAbsence) bool {
			return a.GetEvicted() && (at.IsZero() || at.After(a.GetSince().AsTime()))
		}) {
			refilled = append(refilled, c.ownersPath(f.From))
		}
	}
	if len(refilled) > 0 {
		list = append(list, "the files that had been evicted earlier come back too, in "+NamesOf(refilled))
	}
	return list
}
