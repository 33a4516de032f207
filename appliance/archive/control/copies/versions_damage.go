package copies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// damage is what keeps a copy from giving back what was backed up. Its daemon knows that file by file, from its record of what jobs
// wrote. A comparison does not, once the source has changed too.
type damage struct {
	isKnown   bool // false: the daemon cannot be asked, or has no such folder for the time
	hasRecord bool // the daemon was asked, and has that record

	overwritten folder.Group // they have other bytes than were backed up
	alike       folder.Group // likewise, but the source last had the same bytes
	lost        folder.Group // they are gone, or their versions of the time are
}

func (d *damage) files() int { return d.overwritten.Count + d.alike.Count + d.lost.Count }

// findDamage examines the copies for a restore as of a time, or of the latest state for the zero time.
func (s *Service) findDamage(ctx context.Context, c *catalog, copies []*Keeper, at time.Time) error {
	for _, k := range copies {
		if !k.isCopy() || !k.isReachable() || !k.KeepsVersions || c.silent[k.Daemon.No] || c.changedOutside(k) != "" {
			continue
		}
		needsVersions, err := s.wasUpdatedSince(ctx, k, at)
		if err != nil {
			return err
		}
		if !needsVersions && c.isAsBackedUp(k) { // a directory may have thousands of folders, and each question takes time
			k.damage.isKnown = true
			continue
		}
		if k.damage, err = s.askForDamage(ctx, k, at); err != nil {
			return err
		}
	}
	return nil
}

// wasUpdatedSince reports a transfer into a copy after a time, which may be zero.
func (s *Service) wasUpdatedSince(ctx context.Context, k *Keeper, at time.Time) (was bool, err error) {
	if at.IsZero() {
		return false, nil
	}
	err = s.store.View(ctx, func(tx store.Reader) error {
		then, err := lastUpdate(tx, k, at)
		if err != nil {
			return err
		}
		now, err := lastUpdate(tx, k, s.o.Clock.Now())
		was = now.copiedAt.After(at) || !now.copiedAt.Equal(then.copiedAt)
		return err
	})
	return was, err
}

// isAsBackedUp reports a copy that is listed as it was compared, with only such versions as its source has had.
func (c *catalog) isAsBackedUp(k *Keeper) bool {
	own := c.lastComparison(k)
	if own == nil || !own.IsOfCopy(k.Summary) || own.Outside.Count() > 0 || own.Earlier < own.Edited.Count+own.Deleted.Count {
		return false
	}
	return !slices.ContainsFunc(c.changes, func(x ChangedCopy) bool { return x.copied() == own.copied() })
}

// askForDamage reads the tree that a restore would take its files from.
func (s *Service) askForDamage(ctx context.Context, k *Keeper, at time.Time) (d damage, err error) {
	id := archive.AsOf(k.ResourceID(), cmp.Or(at, archive.Latest))
	_, err = s.queryKeeper(ctx, k, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE, ResourceIds: []string{id}})
	refused, isRefused := errors.AsType[*inventory.QueryError](err)
	switch {
	case isRefused && refused.Detail.GetCode() == pb.ErrorCode_ERROR_CODE_BUSY:
		return d, fault.Wrap(fault.Unavailable, errStillListing, "daemon %s is still reading its copy of %s; try again later, or name a copy with --from",
			k.Daemon.Name, k.Path)
	case isRefused: // if this copy is chosen, the preview says why
		return d, nil
	case err != nil:
		return d, err
	}
	tree, err := s.o.Inventory.Tree(ctx, k.Daemon.ID, id)
	if err != nil {
		return d, err
	}
	var history *folder.History
	if err := s.store.View(ctx, func(tx store.Reader) (err error) {
		history, err = HistoryOfCopy(tx, k.location())
		return err
	}); err != nil {
		return d, err
	}
	isRestored := restoredFiles(k)
	d.isKnown, d.hasRecord = true, tree.Header.GetRecordedSince() != nil
	err = s.o.Inventory.EachFile(ctx, tree, func(e *pb.FileEntry) error {
		f := folder.FileOf(e)
		switch {
		case !isRestored(f.Path):
		case e.GetNote() == folder.NoteVersionLost, e.GetNote() == folder.NoteRemovedOutside:
			d.lost.Add(f.Path, f.Size)
		case e.GetOutsideChange() != pb.OutsideChange_OUTSIDE_CHANGE_EDITED:
		case history != nil && !history.Follows(f): // an adopted copy had it already, such as the index of a media server
		case history != nil && at.IsZero() && history.HasSeen(f):
			d.alike.Add(f.Path, f.Size)
		default:
			d.overwritten.Add(f.Path, f.Size)
		}
		return nil
	})
	return d, err
}

// restoredFiles tells which paths below a folder a restore asks for.
func restoredFiles(k *Keeper) func(name string) bool {
	below := folder.Below(k.Path)
	patterns, _ := folder.ParseIgnore(k.Ignore) // checked when the policy was stored
	isNamed := below != "" && patterns.Ignores(below, true)
	return func(name string) bool {
		isBelow := below == "" || strings.HasPrefix(name+"/", below+"/")
		return isBelow && (isNamed || !patterns.Ignores(name, false))
	}
}

// withoutDamaged leaves out the copies that cannot give everything back, and warns of them, if another is known to be intact.
func withoutDamaged(r *Restoration, copies []*Keeper) []*Keeper {
	isIntact := func(k *Keeper) bool { return k.damage.isKnown && k.damage.files() == 0 && k.corrupt == 0 }
	if !slices.ContainsFunc(copies, isIntact) {
		return copies
	}
	var kept []*Keeper
	for _, k := range copies {
		if k.damage.files() == 0 {
			kept = append(kept, k)
			continue
		}
		r.Warnings = append(r.Warnings, k.damageText()+"; another copy is used")
	}
	return kept
}

func (k *Keeper) damageText() string {
	name := inventory.NameOf(k.Summary)
	var parts []string
	if files := k.damage.lost; files.Count > 0 {
		parts = append(parts, "no longer has the wanted version of "+files.Text(name))
	}
	for _, files := range []folder.Group{k.damage.overwritten, k.damage.alike} {
		if files.Count > 0 {
			parts = append(parts, "has other content than was backed up in "+files.Text(name))
		}
	}
	return fmt.Sprintf("the copy of %s at %s %s", name, k.Daemon.Name, strings.Join(parts, " and "))
}
