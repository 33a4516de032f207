package policy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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
	// Unavailable names the content of which no daemon that is online has an intact copy.
	Unavailable []string
	// Partial tells of what the target has lost and a batch cannot bring back, such as the files of a folder that exists again.
	Partial []string
	// Incomplete are those among Partial that a restore of the missing files cures.
	Incomplete []IncompleteFolder
	// Unknown says why the source may have lost more than the policy knows of.
	Unknown []string
}

// IncompleteFolder is a copy that has files which its source has lost.
type IncompleteFolder struct {
	From       *batch.Machine
	ResourceID string
	Root       string // of the source
	Text       string // as in Restoration.Partial
}

// restorePlanner also knows which copies no restore uses unasked.
type restorePlanner struct {
	*planner
	changed map[copies.Location]string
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
	w = w.within(p)
	pl, chosen := &restorePlanner{planner: w.planner(p)}, map[string]bool{}
	if pl.changed, err = s.o.Copies.ChangedOutside(ctx); err != nil {
		return r, err
	}
	// By resource, because a folder is a member once for each state that a copy has.
	unavailable, refused := map[string]string{}, map[string]string{}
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
		if text := pl.changed[x.Location()]; text != "" {
			refused[m.resourceID] = text + "; to restore it all the same, run " + pl.restoreCommand(x.Location(), x, r.Target)
			continue
		}
		chosen[m.resourceID] = true
		delete(unavailable, m.resourceID)
		delete(refused, m.resourceID)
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
	r.Unknown = append(r.Unknown, pl.otherBackups(len(r.From) > 0)...)
	r.Partial = slices.Collect(maps.Values(refused))
	if r.Target.ID == p.Rule.Source {
		pl.addPartialFolders(&r)
		pl.addLostTwins(&r)
		r.Partial = slices.AppendSeq(r.Partial, maps.Values(pl.lostRemainders()))
	}
	slices.Sort(r.Partial)
	slices.SortFunc(r.Incomplete, func(a, b IncompleteFolder) int { return cmp.Compare(a.Text, b.Text) })
	return r, nil
}

// ownersPath names a place so that `versions restore` takes it for no other.
func (w *world) ownersPath(at copies.Location) string {
	return human.ShellWord(archive.OwnersPath(w.machines[at.DaemonNo].Name, w.rootAt(at).GetPath(), at.Path))
}

func (w *world) restoreCommand(at copies.Location, from *copies.Copy, to *batch.Machine) string {
	return fmt.Sprintf("`signalbox versions restore %s --from %s --to %s`", w.ownersPath(at), human.ShellWord(from.Daemon), human.ShellWord(to.Name))
}

// canComplete reports a copy from which missing files can be added now, and without a user's choice.
func (pl *restorePlanner) canComplete(x *copies.Copy) bool {
	return x.Online && x.Sound() && pl.servesLatest(x) && pl.changed[x.Location()] == "" && pl.claims.Mixed[x.Location()] == ""
}

func (pl *restorePlanner) addIncomplete(r *Restoration, from *copies.Copy, root, text string) {
	if slices.Contains(r.Partial, text) {
		return
	}
	r.Partial = append(r.Partial, text)
	if pl.canComplete(from) {
		r.Incomplete = append(r.Incomplete, IncompleteFolder{From: pl.machines[from.DaemonNo], ResourceID: from.ResourceID, Root: root, Text: text})
	}
}

// servesLatest reports a copy whose daemon knows archive.Latest.
func (w *world) servesLatest(x *copies.Copy) bool { return w.can(x.DaemonNo, archive.CapVersions) }

// addPartialFolders finds the folders whose lost files nobody is known to have deleted, such as one that was created again on a new disk.
func (pl *restorePlanner) addPartialFolders(r *Restoration) {
	sourceNo := pl.machine(pl.p.Rule.Source).No
	for at, m := range pl.folders.byID {
		if at.daemonNo != sourceNo || !pl.p.selects(m.Copy) {
			continue
		}
		held := len(pl.awaitingApproval(sourceResource{pl.p.No, at.path})) > 0
		if !held && !pl.onNewDisk(pl.p, at.path) {
			continue
		}
		fuller := slices.DeleteFunc(slices.Clone(m.Content.Relations), func(x *copies.Relation) bool {
			return x.PolicyNo != pl.p.No || x.ResourceID != at.path || x.Renamed || x.Deleted.Count == 0
		})
		if len(fuller) == 0 {
			continue
		}
		best := slices.MinFunc(fuller, func(a, b *copies.Relation) int {
			return cmp.Or(trueLast(!pl.canComplete(a.Copy), !pl.canComplete(b.Copy)), b.Deleted.Count-a.Deleted.Count)
		})
		pl.addIncomplete(r, best.Copy, m.Copy.Summary.GetContentRootId(), fmt.Sprintf("%s exists at %s, but lacks %s; `signalbox versions restore %s` adds them from %s",
			batch.PathOf(m.Copy.Summary), m.Copy.Daemon, best.Deleted.Text(inventory.NameOf(m.Copy.Summary)), pl.ownersPath(m.Copy.Location()), best.Copy.Daemon))
	}
}

// addLostTwins finds the folders that a new disk lacks while an equal one has survived in another root. They count as one content.
func (pl *restorePlanner) addLostTwins(r *Restoration) {
	for _, claims := range pl.claims.To {
		for _, c := range claims {
			if len(claims) < 2 || pl.exists(c.Source) || !c.MadeBefore(pl.rootAt(c.Source)) {
				continue
			}
			twin, copied := pl.twinOf(c), pl.folders.byID[spot{c.Copy.DaemonNo, c.Copy.ResourceID()}].Copy
			if twin == nil || copied == nil || twin.DaemonNo != c.Source.DaemonNo || twin.DaemonNo != r.Target.No {
				continue
			}
			root, below, _ := strings.Cut(c.Source.Path, "/")
			pl.addIncomplete(r, copied, root, fmt.Sprintf("%s is missing at %s, where %s has the same files; `signalbox versions restore %s --root %s` brings it back",
				c.Source.Path, twin.Daemon, batch.PathOf(twin.Summary), human.ShellWord(below), root))
		}
	}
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
		lost[r.ResourceID] = fmt.Sprintf("%s had %s not evicted, and the new disk of %s lacks them; `signalbox versions restore %s` brings back "+
			"the whole folder", source.Source.Path, human.Plural(r.Same, "file that was", "files that were"), source.SourceDaemon, pl.ownersPath(source.Source))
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
