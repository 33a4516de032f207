package copies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
)

// RestoreWish is what a user wants back. From, To, Root and At may be zero.
type RestoreWish struct {
	Path     string
	From, To uuid.UUID
	Root     string
	At       time.Time
	Beside   bool
	Delete   bool
}

// Restoration says where each folder of a restore comes from, and where it goes.
type Restoration struct {
	To *Machine
	// Directory: the restore is of all folders below a path, however many those are.
	Directory bool
	Folders   []FolderRestore
	Warnings  []string
	// Others are the folders that the destination has now, if the wish is to delete those that did not exist.
	Others []PresentFolder
	// Roots are the directories that the folders go into, if those stand for whole roots.
	Roots []RootRestore
	Links []LinkRestore
}

// FolderRestore is one folder of a restore, or a part of it.
type FolderRestore struct {
	From      *Keeper
	At        time.Time
	Root, Dir string // Root is "" if nothing says which
	AddOnly   bool   // it brings only the files that are missing
	// AsOriginal: it comes back as archive.AsOriginal has it.
	AsOriginal bool
}

// PlanRestore resolves a path, and chooses copies and destinations. It changes nothing.
func (s *Service) PlanRestore(ctx context.Context, w RestoreWish) (*Restoration, error) {
	waiting, cancel := context.WithTimeout(ctx, listingPatience)
	defer cancel()
	for {
		r, err := planAgainIfStale(func() (*Restoration, error) { return s.planRestore(ctx, w) })
		if !errors.Is(err, errStillListing) || !loop.Sleep(waiting, s.o.Clock, askAgain.Initial) {
			return r, err
		}
	}
}

// listingPatience is how long a restore waits for a daemon to list its folders. Another restore may just have changed many of them.
const listingPatience = time.Minute

var errStillListing = errors.New("the daemon is still listing its folders")

// maxPlans bounds how often one restore is planned.
const maxPlans = 4

// planAgainIfStale hides that a policy or a scan can fetch a folder's tree anew while a plan reads it.
func planAgainIfStale(plan func() (*Restoration, error)) (*Restoration, error) {
	for tries := 1; ; tries++ {
		r, err := plan()
		if tries == maxPlans || !fault.Is(err, fault.Stale) {
			return r, err
		}
	}
}

func (s *Service) planRestore(ctx context.Context, w RestoreWish) (*Restoration, error) {
	c, found, err := s.search(ctx, w.Path, w.To, w.At)
	if err != nil {
		return nil, err
	}
	if len(found.Keepers) == 0 {
		return nil, c.unknown(w.Path)
	}
	r := &Restoration{Directory: found.Directory}
	fit := candidates(found, w)
	if len(fit) == 0 {
		return nil, errNoCopy(found, w)
	}
	if !found.Directory {
		if err := c.checkOneFolder(fit); err != nil {
			return nil, err
		}
	}
	if r.To, err = c.destination(found, fit, w); err != nil {
		return nil, err
	}
	if err := s.checkDirectory(ctx, c, r.To); err != nil {
		return nil, err
	}
	fit = slices.DeleteFunc(fit, func(k *Keeper) bool { return k.Daemon == r.To })
	if len(fit) == 0 {
		return nil, errNoCopy(found, w)
	}
	if err := checkOneHolder(fit, found.Directory); err != nil {
		return nil, err
	}
	if found.Directory {
		return r, s.planDirectory(ctx, c, r, found, fit, w)
	}
	return r, s.planFolder(ctx, c, r, fit, w)
}

// candidates are the folders that a restore may read.
func candidates(found *Found, w RestoreWish) []*Keeper {
	fit := slices.DeleteFunc(slices.Clone(found.Keepers), func(k *Keeper) bool {
		unwanted := found.Directory && (!k.isContent() || k.original && w.From == uuid.Nil)
		return unwanted || k.Daemon.ID == w.To || w.From != uuid.Nil && k.Daemon.ID != w.From
	})
	isOwn := func(k *Keeper) bool { return k.isCopy() && k.Source.ID == w.To }
	if slices.ContainsFunc(fit, isOwn) {
		fit = slices.DeleteFunc(fit, func(k *Keeper) bool { return k.isCopy() && !isOwn(k) })
	}
	if found.Directory && slices.ContainsFunc(fit, (*Keeper).isCopy) {
		fit = slices.DeleteFunc(fit, func(k *Keeper) bool { return !k.isCopy() && !k.named })
	}
	return fit
}

func errNoCopy(found *Found, w RestoreWish) error {
	if w.From == uuid.Nil {
		return fault.New(fault.NotFound, "only daemon %s has it; no copy is known", found.Keepers[0].Daemon.Name).At("path")
	}
	return fault.Field("from", "must be a daemon that has a copy of the folder, and differ from the one to restore to")
}

// checkOneHolder refuses to guess which of several folders of unknown origin is the backup.
func checkOneHolder(fit []*Keeper, directory bool) error {
	first := fit[0]
	for _, k := range fit[1:] {
		switch {
		case !directory && k.Daemon == first.Daemon && k.rank == first.rank:
			return ambiguous(first.FullPath(), k.FullPath())
		case first.isCopy() || k.Daemon == first.Daemon:
		case directory || keyOfSummary(k.Summary) != keyOfSummary(first.Summary):
			return fault.Field("from", "is required, because the copy may be at %s or at %s", first.Daemon.Name, k.Daemon.Name)
		}
	}
	return nil
}

// destination is the daemon that the user has named, or else the source of the copies.
func (c *catalog) destination(found *Found, fit []*Keeper, w RestoreWish) (*Machine, error) {
	known := slices.DeleteFunc(slices.Clone(fit), func(k *Keeper) bool { return !k.isCopy() })
	if found.Directory && slices.ContainsFunc(known, func(k *Keeper) bool { return k.Source != known[0].Source }) {
		return nil, fault.Field("path", "has folders of several machines or backups; restore one at a time: %s", either(c.ownersPaths(known, true)))
	}
	to := fit[0].Source
	if w.To != uuid.Nil {
		i := slices.IndexFunc(c.machines, func(m *Machine) bool { return m.ID == w.To })
		if i < 0 {
			return nil, fault.New(fault.NotFound, "there is no daemon %s", w.To).At("to")
		}
		return c.machines[i], nil
	}
	if to == nil && found.named {
		to = c.emptyOwner(found.Keepers)
	}
	switch {
	case to == nil:
		return nil, fault.Field("to", "is required, because the server does not know where %s came from", fit[0].FullPath())
	case slices.Contains(c.former, to):
		return nil, fault.Field("to", "is required, because %s, which it came from, has not joined this server", to.Name)
	case !to.Online:
		return nil, fault.New(fault.Unavailable, "daemon %s, which it came from, is offline; start it, or restore to another", to.Name).At("to")
	}
	return to, nil
}

// emptyOwner is the one daemon that a path names and that has none of its folders. If it had any, either side could be the backup.
func (c *catalog) emptyOwner(keepers []*Keeper) *Machine {
	owner := keepers[0].asked.DaemonNo
	if slices.ContainsFunc(keepers, func(k *Keeper) bool { return k.asked.DaemonNo != owner }) {
		return nil
	}
	return c.machine(owner)
}

func (s *Service) planFolder(ctx context.Context, c *catalog, r *Restoration, fit []*Keeper, w RestoreWish) error {
	switch {
	case !fit[0].Daemon.Online:
		return fault.New(fault.Unavailable, "daemon %s, which has the copy, is offline", fit[0].Daemon.Name)
	case !fit[0].KeepsVersions:
		return fault.New(fault.Conflict, "daemon %s has a torrent client, and keeps no versions", fit[0].Daemon.Name)
	}
	if err := s.addFolder(ctx, c, r, fit, w); err != nil {
		return err
	}
	r.Warnings = append(r.Warnings, c.heldWarning(r, w.At)...)
	k := r.Folders[0].From
	if name := inventory.NameOf(k.Summary); k.typedName != name {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the copy of %s is called %s, and is restored under that name", k.typedName, name))
	}
	// What a user asks for by name comes back, ignored or not.
	patterns, _ := folder.ParseIgnore(k.Ignore)
	if below := folder.Below(k.Path); below != "" && patterns.Ignores(below, true) {
		k.Ignore = nil
	}
	return nil
}

// addFolder chooses among the copies of one folder.
func (s *Service) addFolder(ctx context.Context, c *catalog, r *Restoration, copies []*Keeper, w RestoreWish) (err error) {
	isNamed := w.From != uuid.Nil
	if !isNamed { // the preview warns of the damage in a named copy
		if err := s.findDamage(ctx, c, copies, w.At); err != nil {
			return err
		}
	}
	if copies, err = c.withoutChanged(r, copies, isNamed); err != nil {
		return err
	}
	copies = withoutDamaged(r, copies)
	copies = s.withSoundPast(ctx, c, copies, w.At)
	for _, k := range copies {
		k.short = c.shortfall(k, w.At)
	}
	if err := s.undateHeld(ctx, c, copies); err != nil {
		return err
	}
	f := FolderRestore{From: copies[0], At: w.At}
	if len(copies) > 1 && f.From.Daemon.Online && f.From.KeepsVersions || !r.Directory {
		if f.From, f.At, err = s.nearest(ctx, copies, w.At); err != nil {
			return err
		}
	}
	if err := s.checkPast(ctx, c, r, f.From, w); err != nil {
		return err
	}
	if f.Root, f.Dir, err = c.restoreDir(f.From, r.To.No, w); err != nil {
		return err
	}
	r.Folders = append(r.Folders, f)
	r.Warnings = append(r.Warnings, f.From.short.gaps...)
	r.Warnings = append(r.Warnings, undatedWarning(f.From, copies, w.At)...)
	for _, k := range copies {
		if k.isCopy() && k.short.files < f.From.short.files {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s may have a better copy of %s", k.Daemon.Name, inventory.NameOf(k.Summary)))
			break
		}
	}
	return nil
}

// ChosenFolder is a copy that the caller has chosen, with the root to restore it to, if any.
type ChosenFolder struct {
	From       uuid.UUID
	ResourceID string
	Root       string
	AddOnly    bool
}

// PlanChosen is PlanRestore for whole folders in their latest state.
func (s *Service) PlanChosen(ctx context.Context, to uuid.UUID, chosen []ChosenFolder) (*Restoration, error) {
	return planAgainIfStale(func() (*Restoration, error) { return s.planChosen(ctx, to, chosen) })
}

func (s *Service) planChosen(ctx context.Context, to uuid.UUID, chosen []ChosenFolder) (*Restoration, error) {
	c, err := s.catalog(ctx, nil)
	if err != nil {
		return nil, err
	}
	machines := map[uuid.UUID]*Machine{}
	for _, m := range c.machines {
		machines[m.ID] = m
	}
	r := &Restoration{Directory: true, To: machines[to]}
	if r.To == nil {
		return nil, fault.Field("to", "must name the daemon to restore to")
	}
	for _, f := range chosen {
		from := cmp.Or(machines[f.From], &Machine{})
		k := c.byPlace[place{from.No, f.ResourceID}]
		if k == nil {
			return nil, fault.New(fault.NotFound, "one of them is not listed at its daemon").At("folders")
		}
		_, dir := cmp.Or(k.home, k.location()).Dir()
		r.Folders = append(r.Folders, FolderRestore{From: k, Root: f.Root, Dir: dir, AddOnly: f.AddOnly})
		if text := c.changedOutside(k); text != "" {
			r.Warnings = append(r.Warnings, text+mayDamage)
		}
		r.Warnings = append(r.Warnings, c.shortfall(k, time.Time{}).unexplained...)
	}
	return r, s.addLinks(ctx, c, r, RestoreWish{})
}

// NamesOf names the first of some folders, and counts the rest. It does not say "folders", since any may be a loose file.
func NamesOf(paths []string) string {
	var g folder.Group
	for _, p := range slices.Sorted(slices.Values(paths)) {
		g.Add(p, 0)
	}
	return g.Names("")
}
