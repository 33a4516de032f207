package copies

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
)

const mayDamage = "; this restore may replace good files with damaged ones"

// ChangedOutside says, by their places, what has happened to the copies that no restore uses unless a user names them.
func (s *Service) ChangedOutside(ctx context.Context) (map[Location]string, error) {
	c, err := s.catalog(ctx, nil)
	if err != nil {
		return nil, err
	}
	changed := map[Location]string{}
	for _, k := range c.keepers {
		if own := c.lastComparison(k); own != nil && own.Outside.AtBoth > 0 { // only its daemon knows whether they were overwritten
			if err := s.findDamage(ctx, c, []*Keeper{k}, time.Time{}); err != nil {
				return nil, err
			}
		}
		if text := c.changedOutside(k); text != "" {
			changed[k.location()] = text
		}
	}
	return changed, nil
}

// changedOutside says what something other than a job has done to the part of a copy that is to be restored; "" if nothing is known.
// Corrupt files and a few missing ones are left to the warnings of shortfall.
func (c *catalog) changedOutside(k *Keeper) string {
	name, parts := inventory.NameOf(k.Summary), c.comparedChanges(k)
	if files := k.damage.overwritten; len(parts) == 0 && files.Count > k.corrupt {
		parts = append(parts, "has other content than was backed up in "+files.Text(name))
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("the copy of %s at %s was changed outside Signalbox: it %s", name, k.Daemon.Name, strings.Join(parts, " and "))
}

// comparedChanges words what the last comparison shows of that.
func (c *catalog) comparedChanges(k *Keeper) (parts []string) {
	changed := k
	if k.from != nil && k.from.isCopy() && keyOfSummary(k.from.Summary) == keyOfSummary(k.Summary) { // a policy may have passed it on
		changed = k.from
	}
	own := c.lastComparison(changed)
	if own == nil {
		return nil
	}
	name, below := inventory.NameOf(k.Summary), folder.Below(k.Path)
	if files := own.Outside.Garbled; files.Count > 0 && own.IsOfCopy(changed.Summary) && mayInclude(files, below) {
		parts = append(parts, "has "+files.Text(name)+" that may have been encrypted, like the source's")
	}
	if own.Key == keyOfSummary(k.Summary) { // it may have been repaired since it was compared
		return parts
	}
	if files := own.Outside.Overwritten; files.Count > changed.corrupt && mayInclude(files, below) {
		parts = append(parts, "has other content in "+files.Text(name))
	}
	if files := own.Outside.Removed; files.Count >= ManyFiles {
		parts = append(parts, "lacks "+files.Text(name))
	}
	cannotTellWhich := k.damage.isKnown && !k.damage.hasRecord
	if n := own.Outside.AtBoth; n >= ManyFiles || n > changed.corrupt && (own.Same == 0 || cannotTellWhich) {
		parts = append(parts, "no longer has "+human.Count(n, "file")+" that changed at the source too")
	}
	return parts
}

// checkPast guards a restore from before a copy's repair. If its daemon had no recorded state then, the versions take the damage
// for the state before the repair. Conflict: the restore would delete, and the user has not named the copy.
func (s *Service) checkPast(ctx context.Context, c *catalog, r *Restoration, k *Keeper, w RestoreWish) error {
	x := s.unrecordedChange(ctx, c, k, w.At)
	if x == nil {
		return nil
	}
	text := fmt.Sprintf("%s of the copy of %s at %s changed outside Signalbox before %s, so earlier days may lack them or have them damaged",
		human.Count(x.Files, "file"), x.Name, k.Daemon.Name, x.RepairedAt.UTC().Add(time.Second).Format(time.RFC3339))
	if w.Delete && w.From == uuid.Nil {
		return fault.New(fault.Conflict, "%s; restore a later time, look first with --beside, or insist with --from %s", text, human.ShellWord(k.Daemon.Name))
	}
	r.Warnings = append(r.Warnings, text)
	return nil
}

// unrecordedChange is the change that checkPast guards against; nil if there is none.
func (s *Service) unrecordedChange(ctx context.Context, c *catalog, k *Keeper, at time.Time) *ChangedCopy {
	i := slices.IndexFunc(c.changes, func(x ChangedCopy) bool {
		return x.CopyDaemonNo == k.Daemon.No && x.CopyResourceID == k.ResourceID() && !at.IsZero() && at.Before(x.RepairedAt)
	})
	if i < 0 || s.hadState(ctx, k, c.changes[i].Since) {
		return nil
	}
	return &c.changes[i]
}

// withSoundPast leaves out the copies whose record of a time may be lost, if another can be read.
func (s *Service) withSoundPast(ctx context.Context, c *catalog, copies []*Keeper, at time.Time) []*Keeper {
	if len(copies) == 1 {
		return copies
	}
	sound := slices.DeleteFunc(slices.Clone(copies), func(k *Keeper) bool {
		return s.unrecordedChange(ctx, c, k, at) != nil || s.mayHaveLostPast(ctx, c, k, at)
	})
	if len(sound) == 0 || !sound[0].isReachable() {
		return copies
	}
	return sound
}

// mayHaveLostPast covers the copies that vanished whole when their daemon was tampered with, and that jobs have made anew.
func (s *Service) mayHaveLostPast(ctx context.Context, c *catalog, k *Keeper, at time.Time) bool {
	if at.IsZero() || !c.tampered[k.Daemon.No] {
		return false
	}
	var last time.Time
	for _, x := range c.changes {
		if x.CopyDaemonNo == k.Daemon.No && (x.RepairedAt.IsZero() || at.Before(x.RepairedAt)) {
			last = latestOf(last, x.Since)
		}
	}
	return !last.IsZero() && !s.hadState(ctx, k, last)
}

// withoutPlanted leaves out what no job has brought to a daemon at which many files were changed outside. Ransomware gives loose files
// new names, the same as at the source, so that they pass for copies.
func (c *catalog) withoutPlanted(r *Restoration, fit []*Keeper) []*Keeper {
	var planted []string
	kept := slices.DeleteFunc(slices.Clone(fit), func(k *Keeper) bool {
		isPlanted := c.tampered[k.Daemon.No] && (k.unadopted || k.isStray())
		if isPlanted {
			planted = append(planted, k.FullPath())
		}
		return isPlanted
	})
	if len(planted) == 0 || len(kept) == 0 {
		return fit
	}
	r.Warnings = append(r.Warnings, "left out, because no job has put it among those copies, of which many were changed outside Signalbox: "+
		NamesOf(planted)+"; --from includes it")
	return kept
}

// hadState reports whether the daemon of a copy is known to have kept its state since before a time.
func (s *Service) hadState(ctx context.Context, k *Keeper, at time.Time) bool {
	tree, err := s.treeAsOf(ctx, k, archive.Latest)
	if err != nil {
		return false
	}
	since := tree.Header.GetRecordedSince()
	return since != nil && since.AsTime().Before(at)
}

// mayInclude reports whether any of the files may lie at or below a path. A group names only its first.
func mayInclude(files folder.Group, below string) bool {
	isBelow := func(name string) bool { return strings.HasPrefix(name+"/", below+"/") }
	return below == "" || files.Count > len(files.First) || slices.ContainsFunc(files.First, isBelow)
}

// withoutChanged leaves out the copies that were changed outside, and warns of them. Conflict: no other can be read.
func (c *catalog) withoutChanged(r *Restoration, copies []*Keeper, isNamed bool) ([]*Keeper, error) {
	var others []*Keeper
	var changed *Keeper
	for _, k := range copies {
		text := c.changedOutside(k)
		switch {
		case text == "":
			others = append(others, k)
		case isNamed:
			r.Warnings = append(r.Warnings, text+mayDamage)
		default:
			r.Warnings = append(r.Warnings, text+"; another copy is used")
			changed = k
		}
	}
	if changed == nil {
		return copies, nil
	}
	advice := "no other copy is known"
	if len(others) > 0 {
		best := others[0].Daemon
		if best.Online && !best.Away.Disk {
			return others, nil
		}
		advice = "connect " + best.Name + ", which has another copy"
	}
	return nil, fault.New(fault.Conflict, "%s; %s; to restore the changed copy all the same, name it with --from %s",
		c.changedOutside(changed), advice, human.ShellWord(changed.Daemon.Name))
}
