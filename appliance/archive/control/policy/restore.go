package policy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// RestoreCommand brings back what the source has lost. That of a backup also draws on the other destinations of its directory.
func (p *Policy) RestoreCommand() string {
	if p.Rule.Backup != nil {
		return p.Rule.Backup.RestoreCommand()
	}
	return "signalbox policies restore " + p.Name
}

// Restoration is what brings back the content that a policy's source has lost.
type Restoration struct {
	Target *batch.Machine
	From   []Shipment
	// Restores add the missing files of each root that has a backup.
	Restores []backups.Request
	// Unavailable names the content of which no daemon that is online has an intact copy.
	Unavailable []string
	// Unknown says why the source may have lost more than the policy knows of.
	Unknown []string
}

// Shipment is what one daemon sends to one root.
type Shipment struct {
	Daemon *batch.Machine
	// Root is where the folders came from; "" if that is not known, or the target has no such root.
	Root      string
	Resources []string
	// Gaps name the files that its copies do not have as the source last had them.
	Gaps []string
}

// Restoration finds a copy of everything that the policy keeps and a daemon lacks; uuid.Nil stands for the policy's source.
// What was evicted or deleted there on purpose is left out.
func (s *Service) Restoration(ctx context.Context, ref string, to uuid.UUID) (r Restoration, err error) {
	var p *Policy
	find := func(_ store.Reader, w *world) (err error) {
		p, err = w.find(ref)
		return err
	}
	if r.Unknown, err = s.lookFor(ctx, ref); err != nil {
		return r, err
	}
	w, err := s.load(ctx, find)
	if err != nil {
		return r, err
	}
	if r.Target = w.machine(cmp.Or(to, p.Rule.Source)); r.Target.No == 0 {
		return r, fault.Field("to", "must name the daemon to restore to, since the policy's source is forgotten")
	}
	if r.Restores = w.restoresOf(p, r.Target); p.Rule.Backup != nil {
		return r, nil
	}
	// By an older inventory, a new disk would seem to have everything.
	if err := s.ask(ctx, r.Target.ID, inventory.ResourcesQuery()); err != nil {
		return r, fault.New(fault.Conflict, "daemon %s could not list its content: %s; if its disk was replaced, run "+
			"`signalbox daemon accept ROOT --empty --config FILE` there and start it again", r.Target.Name, fault.Message(err))
	}
	if w, err = s.loadCompared(ctx, find); err != nil {
		return r, err
	}
	pl := w.planner(p)
	pl.addShipments(&r)
	r.Unknown = append(r.Unknown, pl.unknowns(r.Target)...)
	return r, nil
}

// restoresOf has one for each source root. After a large change, it takes the state before that.
func (w *world) restoresOf(p *Policy, target *batch.Machine) (list []backups.Request) {
	byPath := map[string]backups.Request{}
	for _, b := range w.backupsOf(p) {
		q := backups.Request{Path: b.Source(), To: target.ID, AddOnly: true}
		if b.Newest.Pinned != 0 { // rounded up, since the API has no nanoseconds
			q.AsOf = b.Pinned.At.Add(time.Millisecond - 1).Truncate(time.Millisecond)
		}
		if b.From.No == 0 && p.Rule.Backup == nil { // its name is no longer known
			q.Path = b.SourceRoot
		}
		if other, found := byPath[q.Path]; !b.Replicates && (!found || q.AsOf.After(other.AsOf)) {
			byPath[q.Path] = q
		}
	}
	return slices.SortedFunc(maps.Values(byPath), func(a, b backups.Request) int { return cmp.Compare(a.Path, b.Path) })
}

func (pl *planner) addShipments(r *Restoration) {
	// By resource, because a folder is a member once for each state that a copy has.
	chosen, unavailable := map[string]bool{}, map[string]string{}
	for _, c := range pl.contents {
		m, member := pl.members[heldKey{pl.p.No, c.Key}]
		if there := c.At(r.Target.No); !member || m.fate == deleted || pl.p.backsUp(c.Key) || there != nil && there.Sound() || chosen[m.resourceID] {
			continue
		}
		x, gaps := pl.restoreFrom(c, m, r.Target.No)
		if x == nil {
			unavailable[m.resourceID] = c.Name
			continue
		}
		chosen[m.resourceID] = true
		delete(unavailable, m.resourceID)
		root := pl.rootOf(r.Target.No, m, c)
		i := slices.IndexFunc(r.From, func(s Shipment) bool { return s.Daemon.No == x.DaemonNo && s.Root == root })
		if i < 0 {
			i, r.From = len(r.From), append(r.From, Shipment{Daemon: pl.machines[x.DaemonNo], Root: root})
		}
		r.From[i].Resources, r.From[i].Gaps = append(r.From[i].Resources, x.ResourceID), append(r.From[i].Gaps, gaps...)
	}
	// Folders without a root of their own come last, so that they cannot take the place of another.
	slices.SortStableFunc(r.From, func(a, b Shipment) int { return cmp.Compare(b.Root, a.Root) })
	r.Unavailable = slices.Sorted(maps.Values(unavailable))
}

// restoreFrom is the copy of a member that can be read now and lacks the fewest files, with what the user should know about it; nil if
// there is none.
func (pl *planner) restoreFrom(c *copies.Content, m member, targetNo int64) (_ *copies.Copy, gaps []string) {
	list, lacks := slices.Clone(c.Copies), map[*copies.Copy]folder.Difference{}
	for _, r := range pl.folders.bySource[sourceResource{pl.p.No, m.resourceID}] {
		if x := pl.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}].Copy; x != nil {
			list, lacks[x] = append(list, x), r.Difference
		}
	}
	list = slices.DeleteFunc(list, func(x *copies.Copy) bool {
		return !x.Sound() || !x.Online || x.DaemonNo == targetNo || x.DaemonID == pl.p.Rule.Source
	})
	if len(list) == 0 {
		return nil, nil
	}
	best := slices.MinFunc(list, func(a, b *copies.Copy) int {
		x, y := lacks[a], lacks[b]
		return cmp.Or(x.Lacking()+x.Unfit.Count-y.Lacking()-y.Unfit.Count, trueLast(!pl.p.Rule.names(a.DaemonID), !pl.p.Rule.names(b.DaemonID)))
	})
	d := lacks[best]
	if text := d.Gaps(c.Name); text != "" {
		gaps = append(gaps, "the copy at "+best.Daemon+" "+text)
	}
	if d.Extra.Count > 0 {
		gaps = append(gaps, fmt.Sprintf("the copy at %s also has %s that the source no longer had", best.Daemon, d.Extra.Text(c.Name)))
	}
	return best, gaps
}

func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// unknowns say why a restore by the policy's records may miss something. A policy on a new server has no records at all.
func (pl *planner) unknowns(target *batch.Machine) (list []string) {
	for _, m := range pl.daemons {
		switch strays := pl.straysAt(m, target); {
		case m.No == target.No || m.ID == pl.p.Rule.Source:
		case pl.listed[m.No].IsZero():
			list = append(list, fmt.Sprintf("daemon %s has not listed its content yet", m.Name))
		case len(pl.backupsOf(pl.p)) > 0:
		case strays.Count > 0:
			list = append(list, fmt.Sprintf("%s has %s that %s lacks and the policy has no record of (%s); `signalbox versions restore PATH` brings "+
				"back what was backed up, and `signalbox batches transfer SOURCE TARGET` the rest", m.Name,
				human.Plural(strays.Count, "file or folder", "files or folders"), target.Name, strays.Names("")))
		case pl.unhashed[m.No].Count() > 0:
			list = append(list, fmt.Sprintf("daemon %s is still hashing %s; try again later", m.Name, human.Count(pl.unhashed[m.No].Count(), "folder")))
		}
	}
	for _, c := range pl.contents {
		for _, r := range c.Relations {
			if r.PolicyNo == pl.p.No && r.DaemonNo == target.No && r.Adopted && r.Extra.Count > 0 && !pl.p.Rule.Refresh {
				list = append(list, fmt.Sprintf("the copy at %s has %s that %s lacks; unless they were deleted on purpose, %s adds them", r.Copy.Daemon,
					r.Extra.Text(c.Name), target.Name, copies.TransferCommand(r.Copy.Daemon, r.CopyResourceID, target.Name, c.At(target.No).Summary)))
			}
		}
	}
	var lost folder.Group
	for _, key := range slices.Sorted(maps.Keys(pl.absent)) {
		m, member := pl.members[heldKey{pl.p.No, key}]
		if member && !pl.isListed(key) && m.fate != deleted && pl.folders.byID[spot{target.No, m.resourceID}].Copy == nil {
			lost.Add(pl.absent[key][0].Name, 0)
		}
	}
	if lost.Count > 0 {
		list = append(list, "no daemon lists a copy of "+lost.Names(""))
	}
	return list
}

// straysAt finds the folders at a daemon that no policy has copied there, and that the target lacks.
func (pl *planner) straysAt(m, target *batch.Machine) (strays folder.Group) {
	for _, c := range pl.contents {
		x := c.At(m.No)
		if x == nil || isTorrent(c) || len(pl.folders.byCopy[spotOf(x)]) > 0 || copies.NoContent(x.Summary) {
			continue
		}
		_, member := pl.members[heldKey{pl.p.No, c.Key}]
		atTarget := slices.ContainsFunc(pl.folders.byName[c.Name], func(y *copies.Copy) bool { return y.DaemonNo == target.No })
		if !member && !atTarget && !pl.hashingAt(target, c.Name) && (batch.Selection{Exclude: pl.p.Rule.Selection.Exclude}).Fits(x.Summary) {
			strays.Add(c.Name, 0)
		}
	}
	return strays
}
