package policy

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/sniff"
)

// change is what has happened to a folder or loose file at a policy's source. It goes by comparisons, which unlike previews are
// there for all of them before the first is refreshed.
type change struct {
	resourceID, root string
	content          string // its key at the source; "": it is gone
	files            int    // that it had
	rewritten        int    // of those: replaced by new ones, or edited and not known to be what they were
	garbled          int    // of those: known not to be
	revisedTo        string // as in the comparison, if it is a loose file
	passed           bool   // a copy has taken that already

	since, at time.Time // when it first and last changed
	unknown   bool      // how much was rewritten
	awaited   bool      // that will end soon

	uncopied *copies.Member // the source, if all its copies are gone
}

// passedRefresh has replaced files in the copy of a small folder, or taken garbled ones, without approval.
type passedRefresh struct {
	rewritten, garbled int
	at                 time.Time
}

// sourceState is one state of a resource at the source of a policy.
type sourceState struct {
	sourceResource
	content string
}

// changes has one for each of the policy's folders that has a copy, changed or not.
func (pl *planner) changes() (list []change) {
	sourceNo := pl.machine(pl.p.Rule.Source).No
	missing := map[string]member{}
	for k, m := range pl.members {
		if k.policyNo == pl.p.No && !m.missingAt.IsZero() {
			missing[m.resourceID] = m
		}
	}
	var arrivals map[string][]*pb.ResourceSummary
	if len(missing) > 0 {
		arrivals = pl.arrivals(sourceNo)
	}
	replacements := map[string]bool{}
	for of, rows := range pl.folders.bySource {
		if of.policyNo != pl.p.No || pl.wasBare(member{resourceID: of.resourceID}) { // links would make the share look smaller
			continue
		}
		c := change{resourceID: of.resourceID, root: pl.rootOf(pl.p, member{resourceID: of.resourceID})}
		c.root = cmp.Or(c.root, pl.heldChanges[of].root)
		for _, r := range rows {
			c.files = max(c.files, r.Same+r.Edited.Count+r.Deleted.Count+r.Busy.Count)
		}
		source := pl.folders.byID[spot{sourceNo, of.resourceID}]
		m, isMissing := missing[of.resourceID]
		switch {
		case source.Copy != nil && pl.p.selects(source.Copy):
			pl.compareWithCopies(&c, source, rows)
		case source.Copy != nil:
			continue
		case m.dropped:
			c.since, c.at = m.missingAt, m.missingAt
			replacements[pl.findReplacement(&c, rows, arrivals)] = true
		case isMissing, mayBeHashing(pl.unhashed[sourceNo], of.resourceID):
			c.unknown, c.awaited = true, true
		default:
			continue
		}
		list = append(list, c)
	}
	doubtEqualEdits(list)
	// A replacement that has been copied would make the share look smaller.
	return slices.DeleteFunc(list, func(c change) bool { return replacements[c.resourceID] && c.rewritten == 0 && !c.unknown })
}

// doubtEqualEdits counts loose files as rewritten that were all given the same bytes, such as a ransom note.
func doubtEqualEdits(list []change) {
	given := map[string]int{}
	for _, c := range list {
		given[c.revisedTo]++
	}
	for i := range list {
		if c := &list[i]; c.revisedTo != "" && given[c.revisedTo] > 1 {
			c.rewritten = 1
		}
	}
}

// compareWithCopies goes by the copy that is least behind, since what one copy has taken was judged then.
func (pl *planner) compareWithCopies(c *change, source copies.Member, rows []*copies.Comparison) {
	c.content = source.Content.Key
	rewritten := func(r *copies.Relation) int { return rewrittenFiles(&r.Difference, pl.p.Rule.RefreshLimit) }
	if pl.isFromJob(source.Copy) {
		if pl.commits.RestoredAt(source.Copy.DaemonNo, source.Copy.ResourceID).IsZero() {
			return
		}
		// A user has agreed to a restore, but not to what ransomware had done to the copy that it came from.
		rewritten = func(r *copies.Relation) int { return r.Garbled }
	}
	var nearest *copies.Relation
	isEqual, hasSameBytes, hasCopy := false, false, false
	for _, row := range rows {
		copied := pl.folders.byID[spot{row.CopyDaemonNo, row.CopyResourceID}]
		if copied.Copy == nil {
			c.awaited = c.awaited || mayBeHashing(pl.unhashed[row.CopyDaemonNo], row.CopyResourceID)
			continue
		}
		hasCopy = true
		r := source.Content.Relation(pl.p.No, source.Copy, copied.Copy)
		isGarbled := r != nil && r.Outside.Garbled.Count > 0
		if copied.Content == source.Content {
			hasSameBytes = true
			isEqual = isEqual || !isGarbled && (r != nil || pl.isFromJob(copied.Copy))
		}
		switch {
		case isGarbled: // no refresh brought those bytes, so nothing has judged them
		case r == nil:
			c.awaited = c.awaited || copied.Copy.Online && !copied.Copy.Away.Disk && source.Copy.Sound()
		case r.Busy.Count > 0 && r.Pointless():
			c.awaited = true
		case nearest == nil || rewritten(r) < rewritten(nearest):
			nearest = r
		}
	}
	if !hasCopy && !c.awaited {
		c.uncopied = &source
	}
	isEqual = isEqual || hasSameBytes && nearest == nil && !c.awaited
	switch {
	case isEqual, nearest != nil && rewritten(nearest) == 0:
		past := pl.passed[sourceState{sourceResource{pl.p.No, c.resourceID}, c.content}]
		c.rewritten, c.passed, c.at, c.awaited = past.rewritten, past.rewritten > 0, past.at, false
		c.garbled = past.garbled
		if !isEqual && c.files == 1 && nearest.Revised > 0 {
			c.revisedTo, c.since, c.at = nearest.RevisedTo, nearest.BehindSince, nearest.ComparedAt
		}
	case nearest == nil:
		c.unknown = true
	case c.awaited && pl.now.Sub(nearest.ComparedAt) < othersPatience: // another copy may be nearer
		c.unknown, c.since = true, nearest.ComparedAt
	default:
		c.rewritten, c.since, c.at, c.awaited = rewritten(nearest), nearest.BehindSince, nearest.ComparedAt, false
		c.garbled = nearest.Garbled
	}
}

// isFromJob reports a folder that is as a job has left it: restored, or refreshed by the policy whose copy it is.
func (w *world) isFromJob(x *copies.Copy) bool {
	for _, commit := range w.commits.From(x.Summary.GetResource().GetIdentity().GetTreeFingerprint()) {
		if commit.TargetNo == x.DaemonNo && commit.Copy.GetResourceId() == x.ResourceID {
			return true
		}
	}
	return false
}

// rewrittenFiles counts the edited files, and the deleted ones that files with other bytes have replaced. It leaves out the
// revised ones where a folder's own guard does.
func rewrittenFiles(d *folder.Difference, limit int) int {
	unusual := d.Deleted.Count - d.PassingMail - d.Leftovers.Count // leftovers have a hold of their own
	replaced := min(outsideGit(d.Deleted), outsideGit(d.Missing), unusual)
	incoming := d.Missing.Bytes + d.Edited.Bytes
	if moved := incoming - min(incoming, d.NewBytes); 2*moved >= d.Deleted.Bytes {
		replaced = 0
	}
	edited := outsideGit(d.Edited)
	if limit == 0 && d.Garbled == 0 {
		edited -= d.Revised
	}
	return max(edited+replaced, d.Garbled)
}

// outsideGit is a lower bound, because a group names only its first files.
func outsideGit(g folder.Group) int {
	others := slices.DeleteFunc(slices.Clone(g.First), preflight.InGitDir)
	if len(others) < len(g.First) {
		return len(others)
	}
	return g.Count
}

// arrivals are the new loose files of a source, by the paths that they may have been named after.
func (pl *planner) arrivals(sourceNo int64) map[string][]*pb.ResourceSummary {
	justCopied := map[string]bool{}
	for _, list := range pl.attempts {
		for _, a := range list {
			isFirstCopy := a.policyNo == pl.p.No && a.operation == transfer && !a.refresh && !a.addOnly
			if isFirstCopy && (a.endedAt.IsZero() || pl.now.Sub(a.endedAt) < pl.p.Rule.togetherWindow()) {
				justCopied[a.resourceID] = true
			}
		}
	}
	candidates := slices.Clone(pl.unhashed[sourceNo].Named)
	for at, m := range pl.folders.byID {
		if at.daemonNo == sourceNo && m.Copy.Summary.GetFileCount() <= 1 {
			candidates = append(candidates, m.Copy.Summary)
		}
	}
	all := map[string][]*pb.ResourceSummary{}
	for _, r := range candidates {
		id := r.GetResource().GetResourceId()
		if !justCopied[id] && len(pl.folders.bySource[sourceResource{pl.p.No, id}]) > 0 {
			continue
		}
		for _, name := range sniff.WithoutSuffixes(inventory.NameOf(r)) {
			key := path.Join(r.GetContentRootId(), name)
			all[key] = append(all[key], r)
		}
	}
	return all
}

// findReplacement counts a loose file that is gone as rewritten if a new one with other bytes is named after it, and returns that.
func (pl *planner) findReplacement(c *change, rows []*copies.Comparison, arrivals map[string][]*pb.ResourceSummary) (resourceID string) {
	var was *copies.Copy
	for _, r := range rows {
		was = cmp.Or(was, pl.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}].Copy)
	}
	if was == nil || c.files != 1 {
		return ""
	}
	name := path.Join(c.root, inventory.NameOf(was.Summary))
	for _, r := range slices.Concat(arrivals[name], arrivals[sniff.WithoutExtension(name)]) {
		switch {
		case r.GetFileCount() == 0 && (r.GetLogicalBytes() > 0 || copies.AllBusy(r)): // it is not hashed yet
			c.unknown, c.awaited = true, true
		case r.GetFileCount() == 0:
		case isSameFile(was.Summary, r):
			c.unknown, c.awaited, c.rewritten = false, false, 0
			return ""
		default:
			c.rewritten, resourceID = 1, r.GetResource().GetResourceId()
		}
	}
	if c.unknown {
		c.rewritten = 0
	}
	return resourceID
}

// isSameFile recognises a rename, which changes the fingerprint. FAT stores times in steps of two seconds.
func isSameFile(a, b *pb.ResourceSummary) bool {
	isTimed := a.GetNewestMtime() != nil && b.GetNewestMtime() != nil
	apart := a.GetNewestMtime().AsTime().Sub(b.GetNewestMtime().AsTime()).Abs()
	return a.GetLogicalBytes() == b.GetLogicalBytes() && (!isTimed || apart <= 2*time.Second)
}

// hasOwnNewFiles reports a refresh that adds files, none of them named after one that it removes. Those may be encrypted, and a
// restore from the copy would bring them back.
func hasOwnNewFiles(changes []preflight.PlannedFile) bool {
	namedAfter, adds := map[string]bool{}, false
	for _, f := range changes {
		if f.Change != preflight.Added {
			continue
		}
		adds = true
		for _, name := range sniff.WithoutSuffixes(f.Path) {
			namedAfter[name] = true
		}
	}
	return adds && !slices.ContainsFunc(changes, func(f preflight.PlannedFile) bool {
		return f.Change == preflight.Gone && (namedAfter[f.Path] || namedAfter[sniff.WithoutExtension(f.Path)])
	})
}

// removesAll reports a source that has none of its copy's paths. What it has may then be another folder's.
func removesAll(changes []preflight.PlannedFile, copyFiles int64) bool {
	for _, f := range changes {
		if f.Change == preflight.Gone {
			copyFiles--
		}
	}
	return copyFiles <= 0
}

// byRoot groups changes.
func byRoot(list []change) [][]change {
	all := map[string][]change{}
	for _, c := range list {
		all[c.root] = append(all[c.root], c)
	}
	return slices.Collect(maps.Values(all))
}
