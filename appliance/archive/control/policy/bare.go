package policy

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// Links and empty directories at the top of a root are bare (archive.IsLink). A policy that mirrors its source copies them where
// nothing stands in the way. They never displace content, and a place that cannot have them leaves the policy met.

// mirrors is false for a rule that evicts or never refreshes: it keeps content, and not a tree.
func (r *Rule) mirrors() bool { return r.Refresh && r.GiveUp == nil }

// mirrorsBare reports a bare resource that the policy is to copy.
func (w *world) mirrorsBare(p *Policy, source *copies.Copy) bool {
	return p.Rule.mirrors() && copies.IsBare(source.Summary) && w.can(source.DaemonNo, archive.CapBare)
}

// sameBareKind reports two links, or two empty directories.
func sameBareKind(a, b *copies.Copy) bool {
	return copies.IsBare(a.Summary) && copies.IsBare(b.Summary) && archive.IsLink(a.Summary) == archive.IsLink(b.Summary)
}

// isBare reports content that is only links or empty directories.
func isBare(c *copies.Content) bool {
	return len(c.Copies) > 0 && !slices.ContainsFunc(c.Copies, func(x *copies.Copy) bool { return !copies.IsBare(x.Summary) })
}

// bareObstacle says why a place gets no copy of a bare resource; "" if it does.
func (pl *planner) bareObstacle(source *copies.Copy, target *batch.Machine) string {
	name := inventory.NameOf(source.Summary)
	if !pl.can(target.No, archive.CapBare) {
		return fmt.Sprintf("daemon %s has a torrent client, and takes no links or empty directories", target.Name)
	}
	at := pl.destination(pl.p, source.Location(), target)
	if at.Path == "" {
		return ""
	}
	if there := pl.occupant(at.DaemonNo, at.Path).Copy; there != nil && !sameBareKind(there, source) {
		return fmt.Sprintf("%s has other content of that name", target.Name)
	}
	if owner, found := pl.owner(source.Location(), at); found && pl.occupant(at.DaemonNo, at.Path).Content != pl.folders.byID[spotOf(source)].Content {
		return fmt.Sprintf("its place at %s belongs to %s", target.Name, owner.Label())
	}
	if _, dir := at.Dir(); !copies.CanStore(pl.rootAt(at), path.Join(dir, name), 0, archive.IsLink(source.Summary)) {
		return fmt.Sprintf("%s cannot store it", target.Name)
	}
	return ""
}

// namesake is a daemon of the policy with other content of the name, in any root; "" if there is none. Two roots may share a
// destination, and a folder that is empty only at the source may be a mount point without its disk.
func (pl *planner) namesake(source *copies.Copy) string {
	for _, x := range pl.folders.byName[inventory.NameOf(source.Summary)] {
		if !sameBareKind(x, source) && (x.DaemonNo == source.DaemonNo || pl.mayCopyTo(pl.p, pl.machines[x.DaemonNo])) {
			return x.Daemon
		}
	}
	return ""
}

// forBare is the planner with only the places that get a bare resource, or nil if none does. obstacle is that of the first other place.
func (pl *planner) forBare(source *copies.Copy) (_ *planner, obstacle string) {
	if !pl.mirrorsBare(pl.p, source) {
		return nil, ""
	}
	if daemon := pl.namesake(source); daemon != "" {
		return nil, daemon + " has other content of that name"
	}
	unable := func(at Place) bool {
		target := pl.machine(at.Daemon)
		if !pl.mayCopyTo(pl.p, target) {
			return true
		}
		why := pl.bareObstacle(source, target)
		obstacle = cmp.Or(obstacle, why)
		return why != ""
	}
	narrow, p := *pl, *pl.p
	narrow.p = &p
	p.Rule.On = slices.DeleteFunc(slices.Clone(p.Rule.On), unable)
	narrow.others = slices.DeleteFunc(slices.Clone(pl.others), unable)
	places := len(p.Rule.On) + len(narrow.others)
	if places == 0 {
		return nil, obstacle
	}
	p.Rule.Copies = min(p.Rule.Copies, 1+places)
	return &narrow, obstacle
}

// decideBare is false for a resource that no place gets.
func (pl *planner) decideBare(c *copies.Content, source *copies.Copy) (d Decision, ok bool) {
	narrow, obstacle := pl.forBare(source)
	if narrow == nil {
		return d, false
	}
	d = narrow.decide(pl.scope(pl.p, c))
	if d.Verdict == Met && obstacle != "" && d.Copies < pl.p.Rule.Copies {
		d.Why += "; " + obstacle
	}
	return d, true
}

// isMember reports a resource of the source whose departure the policy records.
func (pl *planner) isMember(source *copies.Copy) bool {
	if !copies.NoContent(source.Summary) {
		return true
	}
	narrow, _ := pl.forBare(source)
	return narrow != nil
}
