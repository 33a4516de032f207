package policy

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/human"
)

// A folder that is renamed or moved out of a policy's selection looks deleted, although its owner goes on editing it. The
// unselected folder that has its files is its successor. The search is made once, so that later edits do not change the result.

// overlooked reports a folder of the source that no policy keeps, although this one does not exclude it.
func (w *world) overlooked(p *Policy, r *pb.ResourceSummary) bool {
	if p.Rule.Selection.Excludes(r) || copies.IsLitter(r) || copies.IsSideRestore(r) {
		return false
	}
	return !anySelects(w.policies, p.Rule.Source, r)
}

func (w *world) overlookedFolders(p *Policy) (list []copies.Member) {
	for _, m := range w.folders.byID {
		if x := m.Copy; x.DaemonID == p.Rule.Source && x.Complete && x.Damaged == 0 && w.overlooked(p, x.Summary) {
			list = append(list, m)
		}
	}
	return list
}

// search looks for the successor of one folder.
type search struct {
	copy       copies.Member   // of the folder that has left the source
	candidates []copies.Member // the nearest in size first
}

// searches are those that are not finished, by the folder's resource ID. What a new disk lacks needs none.
func (w *world) searches(p *Policy) map[string]search {
	if len(w.folders.orphans[p.No]) == 0 {
		return nil
	}
	open := map[string]bool{}
	for k, m := range w.members {
		if k.policyNo == p.No && !m.searched && !w.onNewDisk(p, m.resourceID) {
			open[m.resourceID] = true
		}
	}
	all, folders := map[string]search{}, w.overlookedFolders(p)
	for _, r := range w.folders.orphans[p.No] {
		copied := w.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}]
		if _, begun := all[r.ResourceID]; open[r.ResourceID] && !begun && copied.Copy.Complete {
			all[r.ResourceID] = search{copied, nearestInSize(folders, copied.Content.Bytes)}
		}
	}
	return all
}

// nearestInSize leaves out the folders that are too small to have half of the bytes.
func nearestInSize(folders []copies.Member, bytes uint64) []copies.Member {
	list := slices.DeleteFunc(slices.Clone(folders), func(m copies.Member) bool { return m.Content.Bytes < bytes/2 })
	distance := func(m copies.Member) uint64 { return max(m.Content.Bytes, bytes) - min(m.Content.Bytes, bytes) }
	slices.SortFunc(list, func(a, b copies.Member) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a.Copy.ResourceID, b.Copy.ResourceID))
	})
	return list[:min(len(list), maxFormerNames)]
}

// wishes leaves out the copy's namesakes. They are compared anyway, and a policy's comparison would give them a claim to the copy.
func (s search) wishes(pl *planner) (list []copies.Wish) {
	for _, m := range s.candidates {
		if m.Content.Name != s.copy.Content.Name {
			list = append(list, pl.wish(m.Content, m.Copy, s.copy.Copy))
		}
	}
	return list
}

// result is "" if no candidate has the folder's files. It is not final while one of them is still to be compared.
func (s search) result() (successor string, final bool) {
	final = true
	for _, m := range s.candidates {
		i := slices.IndexFunc(m.Content.Relations, func(r *copies.Relation) bool { return r.JobNo == 0 && r.Copy == s.copy.Copy })
		if m.Content == s.copy.Content || i >= 0 && m.Content.Relations[i].Alike {
			return m.Copy.ResourceID, true
		}
		final = final && i >= 0
	}
	return "", final
}

// findSuccessors records the results of the policy's searches in its members.
func (w *world) findSuccessors(p *Policy, set func(string, member)) {
	searches := w.searches(p)
	if len(searches) == 0 {
		return
	}
	unhashed := w.unhashed[w.machine(p.Rule.Source).No]
	mayBeMore := unhashed.Others > 0 || slices.ContainsFunc(unhashed.Named, func(r *pb.ResourceSummary) bool { return w.overlooked(p, r) })
	for k, m := range w.members {
		s, open := searches[m.resourceID]
		if k.policyNo != p.No || !open {
			continue
		}
		successor, final := s.result()
		if successor != "" || final && m.dropped && !mayBeMore {
			m.successor, m.searched = successor, true
			set(k.content, m)
		}
	}
}

// successor is the path of a member's successor, as long as that is at the source and overlooked; otherwise "".
func (w *world) successor(p *Policy, m member) string {
	if m.successor == "" {
		return ""
	}
	sourceNo := w.machine(p.Rule.Source).No
	folders := w.unhashed[sourceNo].Named
	if x := w.folders.byID[spot{sourceNo, m.successor}].Copy; x != nil {
		folders = []*pb.ResourceSummary{x.Summary}
	}
	for _, r := range folders {
		if r.GetResource().GetResourceId() == m.successor && w.overlooked(p, r) {
			return batch.PathOf(r)
		}
	}
	return ""
}

// livesOn is the problem of a folder that has left the selection rather than been deleted; "" for any other content.
func (pl *planner) livesOn(c *copies.Content) string {
	m := pl.members[heldKey{pl.p.No, c.Key}]
	if !pl.dropped(pl.p, c) {
		return ""
	}
	claims := pl.claimsOf(pl.p, m.resourceID)
	if path := pl.successor(pl.p, m); path != "" {
		return fmt.Sprintf("%q has its files, and no policy selects that; to go on copying them, %s", path, pl.p.adviseAdding(path, claims))
	}
	for _, claim := range claims {
		x := pl.occupant(claim.Source.DaemonNo, claim.Source.Path).Copy
		if x != nil && archive.IsLink(x.Summary) && pl.commits.RestoredAs(x.DaemonNo, x.Summary.GetResource()) {
			return "" // the link was there before the folder
		}
		if x != nil && archive.IsLink(x.Summary) { // perhaps to its new place
			return archive.LinkProblem(x.Summary.GetContentRootId(), c.Name)
		}
		if x != nil && copies.NoContent(x.Summary) {
			return x.Summary.GetProblem()
		}
	}
	return ""
}

// adviseAdding repeats the policy's paths, because an update replaces them, except for the one that the folder had.
func (p *Policy) adviseAdding(path string, former []copies.Claim) string {
	if len(p.Rule.Selection.Paths) == 0 {
		return "change what the policy selects"
	}
	command := "signalbox policies update " + p.Name
	for _, each := range append(slices.Clone(p.Rule.Selection.Paths), path) {
		if !slices.ContainsFunc(former, func(c copies.Claim) bool { return c.Source.Path == each }) {
			command += " --path " + human.ShellWord(each)
		}
	}
	return "run `" + command + " --enable`"
}
