package policy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// Restoration is what brings back the content that a policy's source has lost.
type Restoration struct {
	Target *batch.Machine
	From   []Shipment
	// Unavailable names the content of which no daemon that is online has an intact copy.
	Unavailable []string
	// Partial tells of what the target has lost and a batch cannot bring back, such as the files of a folder that exists again.
	Partial []string
	// Unknown says why the source may have lost more than the policy knows of.
	Unknown []string
}

// Shipment is what one daemon sends to one root.
type Shipment struct {
	Daemon *batch.Machine
	// Root is where the folders came from; "" if that is not known, or the target has no such root.
	Root      string
	Resources []string
	// Folders are those of the resources that can come back as any other restore does.
	Folders []string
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
	r.Target = w.machine(cmp.Or(to, p.Rule.Source))
	if r.Target.No == 0 {
		return r, fault.Field("to", "must name the daemon to restore to, since the policy's source is forgotten")
	}
	// By an older inventory, a new disk would seem to have everything.
	if err := s.ask(ctx, r.Target.ID, resources()); err != nil {
		return r, fault.New(fault.Conflict, "daemon %s could not list its content: %s; if its disk was replaced, run "+
			"`signalbox daemon accept ROOT --empty --config FILE` there and start it again", r.Target.Name, fault.Message(err))
	}
	if w, err = s.loadCompared(ctx, find); err != nil {
		return r, err
	}
	pl, chosen := w.planner(p), map[string]bool{}
	unavailable := map[string]string{} // by resource, because a folder is a member once for each state that a copy has
	for _, own := range w.contents {
		m, member := w.members[heldKey{p.No, own.Key}]
		there := own.At(r.Target.No)
		if !member || m.fate == deleted || w.successor(p, m) != "" && r.Target.ID == p.Rule.Source || there != nil && there.Sound() || chosen[m.resourceID] {
			continue
		}
		x, gaps := pl.restoreFrom(own, m, r.Target.No)
		if x == nil {
			unavailable[m.resourceID] = own.Name
			continue
		}
		chosen[m.resourceID] = true
		delete(unavailable, m.resourceID)
		root := pl.homeRoot(x, r.Target)
		i := slices.IndexFunc(r.From, func(s Shipment) bool { return s.Daemon.No == x.DaemonNo && s.Root == root })
		if i < 0 {
			i, r.From = len(r.From), append(r.From, Shipment{Daemon: w.machines[x.DaemonNo], Root: root})
		}
		r.From[i].Resources = append(r.From[i].Resources, x.ResourceID)
		if archive.IsFolderID(x.ResourceID) && !isTorrent(own) && w.servesLatest(x) {
			r.From[i].Folders = append(r.From[i].Folders, x.ResourceID)
		}
		r.From[i].Gaps = append(r.From[i].Gaps, gaps...)
	}
	// Folders without a root of their own come last, so that they cannot take the place of another.
	slices.SortStableFunc(r.From, func(a, b Shipment) int { return cmp.Compare(b.Root, a.Root) })
	r.Unavailable = slices.Sorted(maps.Values(unavailable))
	r.Unknown = append(r.Unknown, pl.unknowns(r.Target)...)
	if r.Target.ID == p.Rule.Source {
		r.Partial = slices.Concat(pl.partialFolders(), pl.lostTwins(), slices.Sorted(maps.Values(pl.lostRemainders())))
	}
	return r, nil
}

// servesLatest reports a copy whose daemon knows archive.Latest, which came with the paths of roots. An older one would restore hard
// links as separate files.
func (w *world) servesLatest(x *copies.Copy) bool { return w.rootAt(x.Location()).GetPath() != "" }

// partialFolders finds the folders whose lost files nobody is known to have deleted, such as one that was created again on a new disk.
func (pl *planner) partialFolders() (list []string) {
	sourceNo := pl.machine(pl.p.Rule.Source).No
	for at, m := range pl.folders.byID {
		if at.daemonNo != sourceNo || !pl.p.selects(m.Copy) {
			continue
		}
		held := len(pl.awaitingApproval(sourceResource{pl.p.No, at.path})) > 0
		if !held && !pl.onNewDisk(pl.p, at.path) {
			continue
		}
		for _, r := range m.Content.Relations {
			if r.PolicyNo == pl.p.No && r.ResourceID == at.path && !r.Renamed && r.Deleted.Count > 0 {
				name := inventory.NameOf(m.Copy.Summary)
				list = append(list, fmt.Sprintf("%s exists at %s, but lacks %s; `signalbox versions restore %s` adds them from %s",
					batch.PathOf(m.Copy.Summary), m.Copy.Daemon, r.Deleted.Text(name), human.ShellWord(path.Join(m.Copy.Summary.GetRelativeDir(), name)), r.Copy.Daemon))
				break
			}
		}
	}
	slices.Sort(list)
	return list
}

// lostTwins finds the folders that a new disk lacks while an equal one has survived in another root. They count as one content.
func (pl *planner) lostTwins() (list []string) {
	for _, claims := range pl.claims.To {
		for _, c := range claims {
			if len(claims) < 2 || pl.exists(c.Source) || !c.MadeBefore(pl.rootAt(c.Source)) {
				continue
			}
			if twin := pl.twinOf(c); twin != nil && twin.DaemonNo == c.Source.DaemonNo {
				root, below, _ := strings.Cut(c.Source.Path, "/")
				list = append(list, fmt.Sprintf("%s is missing at %s, where %s has the same files; `signalbox versions restore %s --root %s` brings it back",
					c.Source.Path, twin.Daemon, batch.PathOf(twin.Summary), human.ShellWord(below), root))
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// lostRemainders tells, by resource, of the partly evicted folders that a new disk lacks. Their copy counts as the evicted content, so
// no member stands for the files that had stayed.
func (pl *planner) lostRemainders() map[string]string {
	lost := map[string]string{}
	for _, r := range pl.folders.orphans[pl.p.No] {
		copied := pl.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}].Content
		isRemainder := r.Same > 0 && len(pl.givenUp[r.Key]) == 0 && pl.evictedByHand(pl.p, copied)
		if !isRemainder || !pl.onNewDisk(pl.p, r.ResourceID) {
			continue
		}
		source := pl.claimsOf(pl.p, r.ResourceID)[0]
		_, below, _ := strings.Cut(source.Source.Path, "/")
		lost[r.ResourceID] = fmt.Sprintf("%s had %s not evicted, and the new disk of %s lacks them; `signalbox versions restore %s` brings back "+
			"the whole folder", source.Source.Path, human.Plural(r.Same, "file that was", "files that were"), source.SourceDaemon, human.ShellWord(below))
	}
	return lost
}

// lostRemainder is that problem for the evicted content; "" if it has none.
func (pl *planner) lostRemainder(c *copies.Content) string {
	if pl.remainders == nil {
		pl.remainders = pl.lostRemainders()
	}
	for _, g := range pl.givenUp[c.Key] {
		if text := pl.remainders[g.resourceID]; text != "" {
			return text
		}
	}
	return ""
}

// homeRoot is the Root of the shipment for a copy. One that several folders have written to has none.
func (pl *planner) homeRoot(x *copies.Copy, target *batch.Machine) string {
	root, _ := pl.claims.Original(x.Location(), pl.machine(pl.p.Rule.Source).No).Dir()
	exists := slices.ContainsFunc(pl.roots[target.No], func(e *pb.StorageEntry) bool { return e.GetRootId() == root })
	if !exists || pl.claims.Mixed[x.Location()] != "" {
		return ""
	}
	return root
}
