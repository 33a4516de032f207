package copies

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// catalog has all listed folders, with what is known of where each came from.
type catalog struct {
	machines []*Machine
	roots    map[int64][]*pb.StorageEntry // content roots, by daemon
	keepers  []*Keeper                    // the best to restore from first
	byName   map[string][]*Keeper
	byPlace  map[place]*Keeper
	claims   Claims
	compared map[place][]*Comparison // by a policy; under the source and under the copy
	deleted  map[place]deletedFolder
	changes  []ChangedCopy
	tampered map[int64]bool // see TamperedDaemons
	silent   map[int64]bool // daemons that did not respond to a listing
	former   []*Machine     // that only the recorded origins name; they are among machines too
}

func (c *catalog) machine(no int64) *Machine {
	if i := slices.IndexFunc(c.machines, func(m *Machine) bool { return m.No == no }); i >= 0 {
		return c.machines[i]
	}
	return nil
}

// root is nil if the daemon has no such content root.
func (c *catalog) root(daemonNo int64, id string) *pb.StorageEntry {
	if i := slices.IndexFunc(c.roots[daemonNo], func(e *pb.StorageEntry) bool { return e.GetRootId() == id }); i >= 0 {
		return c.roots[daemonNo][i]
	}
	return nil
}

// label is a place as a user can type it, and means no other.
func (c *catalog) label(at Location) string {
	id, _, _ := strings.Cut(at.Path, "/")
	return archive.OwnersPath(c.machine(at.DaemonNo).Name, c.root(at.DaemonNo, id).GetPath(), at.Path)
}

// catalog takes the origins that daemons have recorded, which may be nil.
func (s *Service) catalog(ctx context.Context, origins map[Location]*pb.FolderOrigin) (c *catalog, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		c = &catalog{roots: map[int64][]*pb.StorageEntry{}, byName: map[string][]*Keeper{}, byPlace: map[place]*Keeper{},
			compared: map[place][]*Comparison{}}
		for _, load := range []func(store.Reader) error{c.loadMachines, c.loadKeepers, c.loadHistory} {
			if err := load(tx); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		c.addOrigins(origins)
		c.addUnadopted()
		c.findHomes()
	}
	return c, err
}

func (c *catalog) loadMachines(tx store.Reader) (err error) {
	if c.machines, err = selectMachines(tx); err != nil {
		return err
	}
	for _, m := range c.machines {
		if m.Unhashed, err = inventory.SelectUnhashed(tx, m.No); err != nil {
			return err
		}
		roots, err := inventory.SelectStorage(tx, m.No)
		if err != nil {
			return err
		}
		for _, r := range roots {
			if r.Entry.GetRootKind() == pb.RootKind_ROOT_KIND_CONTENT {
				c.roots[m.No] = append(c.roots[m.No], r.Entry)
			}
		}
	}
	return nil
}

func (c *catalog) loadKeepers(tx store.Reader) error {
	folders, _, origins, err := selectFolders(tx, sqlAnyFolder)
	if err != nil {
		return err
	}
	for _, m := range c.machines {
		// No list has a folder that has just changed until it is hashed, but its versions are there.
		for _, summary := range m.Unhashed.Named {
			folders[place{m.No, summary.GetResource().GetResourceId()}] = &listedFolder{summary: summary}
		}
	}
	for at, f := range folders {
		k := &Keeper{Daemon: c.machine(at.daemonNo), Summary: f.summary, Path: inventory.NameOf(f.summary), Ignore: folder.LitterPatterns()}
		if k.Daemon == nil {
			continue
		}
		sourceNo, err := selectKeeper(tx, k)
		if err != nil {
			return err
		}
		if IsBare(k.Summary) {
			if k.servesBare, err = hasCapability(tx, at.daemonNo, archive.CapBare); err != nil {
				return err
			}
		}
		known, err := selectKnown(tx, at, true)
		if err != nil {
			return err
		}
		k.corrupt = int(known.report.GetRottenCount())
		if !archive.IsAsOf(origins[at].resource) {
			sourceNo = cmp.Or(sourceNo, origins[at].daemonNo)
		}
		k.parent, k.root = c.machine(sourceNo), c.root(at.daemonNo, f.summary.GetContentRootId())
		c.byPlace[at] = k
	}
	c.keepers = slices.SortedFunc(maps.Values(c.byPlace), func(a, b *Keeper) int {
		return cmp.Or(cmp.Compare(a.Daemon.Name, b.Daemon.Name), cmp.Compare(FolderPath(a.Summary), FolderPath(b.Summary)))
	})
	for _, k := range c.keepers {
		c.byName[k.Path] = append(c.byName[k.Path], k)
	}
	return nil
}

func (c *catalog) loadHistory(tx store.Reader) (err error) {
	if c.claims, err = LoadClaims(tx); err != nil {
		return err
	}
	if c.changes, err = selectChangedCopies(tx); err != nil {
		return err
	}
	c.tampered = tamperedDaemons(c.changes)
	if c.deleted, err = selectDeletedFolders(tx); err != nil {
		return err
	}
	renames, err := selectRenames(tx)
	if err != nil {
		return err
	}
	c.addFormerNames(renames)
	rules, err := selectPolicyTerms(tx)
	if err != nil {
		return err
	}
	rows, err := Comparisons(tx)
	if err != nil {
		return err
	}
	slices.SortStableFunc(rows, func(a, b *Comparison) int { return a.ComparedAt.Compare(b.ComparedAt) })
	for _, r := range rows {
		k, source := c.byPlace[r.copied()], c.byPlace[r.source()]
		rule, exists := rules[r.PolicyNo]
		switch {
		case k == nil || !exists || r.JobNo != 0 || !r.Made():
		case !r.Renamed:
			k.Ignore, k.terms = rule.Ignore, rule
			c.compared[r.source()] = append(c.compared[r.source()], r)
			c.compared[r.copied()] = append(c.compared[r.copied()], r)
		case r.Alike && source != nil:
			k.otherNames = append(k.otherNames, source.location())
		}
	}
	return nil
}

// rename is a job that has given a copy the new name of its source.
type rename struct {
	folder   place // under its old name
	from, to string
}

// addFormerNames takes the renames with the newest first.
func (c *catalog) addFormerNames(renames []rename) {
	called := map[string][]*Keeper{} // earlier
	for _, r := range renames {
		for _, k := range slices.Concat(c.byName[r.to], called[r.to]) {
			was := Location{k.Daemon.No, path.Join(path.Dir(FolderPath(k.Summary)), r.from)}
			if was.place() == r.folder && !slices.Contains(k.formerNames, r.from) {
				k.formerNames = append(k.formerNames, r.from)
				called[r.from] = append(called[r.from], k)
			}
		}
	}
}

// findHomes gives each copy the place of its original, and ranks the keepers.
func (c *catalog) findHomes() {
	for _, k := range c.keepers {
		k.from = c.parentFolder(k)
	}
	for _, k := range c.keepers {
		var original *Keeper
		if k.Source, original = origin(k, len(c.keepers)); k.Source == nil {
			continue
		}
		k.home = c.claims.Original(k.location(), k.Source.No)
		if original != nil {
			original.original = true
			k.home = cmp.Or(k.home, original.location())
		}
	}
	for _, k := range c.keepers {
		ready := k.ofPolicy && k.isReachable()
		direct := k.parent == k.Source
		k.rank = slices.Index([]bool{ready && direct, ready, k.ofPolicy, k.Source != nil && k.Daemon.Online, k.Source != nil, k.Daemon.Online, true}, true)
	}
	slices.SortStableFunc(c.keepers, func(a, b *Keeper) int { return a.rank - b.rank })
}

// parentFolder is the listed folder that k is a copy of; nil if there is none.
func (c *catalog) parentFolder(k *Keeper) *Keeper {
	if k.parent == nil {
		return nil
	}
	if at := c.claims.Original(k.location(), k.parent.No); at.Path != "" {
		return c.byPlace[k.placeOf(at)]
	}
	for _, other := range c.byName[k.Path] {
		if other.Daemon == k.parent {
			return other
		}
	}
	return nil
}

// origin follows the policies back to the original, whose folder is nil if it is gone. Of two folders that jobs have copied in both
// directions, neither is known to be it.
func origin(k *Keeper, maxSteps int) (*Machine, *Keeper) {
	for range maxSteps {
		switch from := k.from; {
		case from != nil && from.ofPolicy && k.ofPolicy:
			k = from
		case from != nil && !k.ofPolicy && (from.ofPolicy || from.parent == k.Daemon):
			return nil, nil
		default:
			return k.parent, from
		}
	}
	return nil, nil
}

// relist asks the daemons that are online what they have now, and returns those that did not respond. A first listing makes a daemon
// hash its content, so one that nobody has asked yet is left alone unless all is set.
func (s *Service) relist(ctx context.Context, machines []*Machine, all bool) map[int64]bool {
	ctx, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	var wg sync.WaitGroup
	errs := make([]error, len(machines))
	for i, m := range machines {
		if !m.Online {
			continue
		}
		wg.Go(func() {
			errs[i] = s.askScope(ctx, m, pb.InventoryScope_INVENTORY_SCOPE_STORAGE)
			if errs[i] == nil && (all || !m.ListedAt.IsZero()) {
				errs[i] = s.askScope(ctx, m, pb.InventoryScope_INVENTORY_SCOPE_RESOURCES)
			}
		})
	}
	wg.Wait()
	silent := map[int64]bool{}
	for i, err := range errs {
		silent[machines[i].No] = err != nil
	}
	return silent
}

func (s *Service) askScope(ctx context.Context, m *Machine, scope pb.InventoryScope) error {
	_, wait, err := s.o.Inventory.Query(ctx, m.ID, &pb.InventoryQuery{Scope: scope}, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW)
	if err == nil {
		_, err = wait(ctx)
	}
	return err
}
