package policy

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// wantedBackups are those that a policy needs.
type wantedBackups struct {
	pairs    []backups.Pair
	problems map[string]string // why a source root has too few
}

// wantedBackups has one for each source root with selected folders and each place that gets copies.
func (pl *planner) wantedBackups() (wanted wantedBackups) {
	var stored []backups.Pair
	for _, b := range pl.backupsOf(pl.p) {
		stored = append(stored, b.Pair)
	}
	if pl.p.Rule.Backup != nil || !pl.p.Rule.Refresh {
		return wantedBackups{pairs: stored}
	}
	wanted.problems = map[string]string{}
	for _, root := range pl.sourceRoots(stored) {
		own := slices.DeleteFunc(slices.Clone(stored), func(pair backups.Pair) bool { return pair.SourceRoot != root })
		scans, problem := pl.backupPlaces(root, own)
		if problem != "" {
			wanted.problems[root] = problem
		}
		for _, scan := range scans {
			replicas, problem := pl.replicas(scan)
			if wanted.pairs = append(append(wanted.pairs, scan), replicas...); problem != "" {
				wanted.problems[root] = problem
			}
		}
	}
	return wanted
}

// sourceRoots keeps a root whose folders are gone, since its backup must record that.
func (pl *planner) sourceRoots(stored []backups.Pair) (roots []string) {
	selection, source := pl.p.Rule.Selection, pl.machine(pl.p.Rule.Source)
	for _, pair := range stored {
		roots = append(roots, pair.SourceRoot)
	}
	for _, b := range pl.backups {
		if b.Target == source.ID && backups.SelectsAll(selection, b.TargetRoot) {
			roots = append(roots, b.TargetRoot)
		}
	}
	for _, r := range pl.unhashed[source.No].Named {
		if selection.Fits(r) {
			roots = append(roots, r.GetContentRootId())
		}
	}
	for at, m := range pl.folders.byID {
		if r := m.Copy.Summary; at.daemonNo == source.No && selection.Fits(r) && !copies.NoContent(r) {
			roots = append(roots, r.GetContentRootId())
		}
	}
	slices.Sort(roots)
	return slices.DeleteFunc(slices.Compact(roots), func(root string) bool { return !mayChooseFolders(selection, root) })
}

// mayChooseFolders is false for a selection of torrents, and for one whose paths lie in other roots.
func mayChooseFolders(s batch.Selection, root string) bool {
	return len(s.Labels)+len(s.Categories)+len(s.Trackers) == 0 && (len(s.Paths) == 0 || slices.ContainsFunc(s.Paths, func(pattern string) bool {
		return archive.Below(root, archive.Segments(pattern)[0])
	}))
}

// backupPlaces gives a root the places of On, and enough further ones. problem says why they are too few.
func (pl *planner) backupPlaces(root string, stored []backups.Pair) (pairs []backups.Pair, problem string) {
	for _, at := range pl.p.Rule.On {
		pair, why := pl.pairAt(root, at, stored)
		if problem = cmp.Or(problem, why); why == "" {
			pairs = append(pairs, pair)
		}
	}
	lacking, refusal := pl.p.Rule.openCopies(), ""
	for _, at := range pl.furtherPlaces(root, stored) {
		pair, why := pl.pairAt(root, at, stored)
		if refusal = cmp.Or(refusal, why); why == "" && lacking > 0 {
			pairs, lacking = append(pairs, pair), lacking-1
		}
	}
	if lacking > 0 {
		have := fmt.Sprintf("%d of %s; ", pl.p.Rule.Copies-lacking, copiesText(pl.p.Rule.Copies))
		problem = cmp.Or(problem, have+cmp.Or(refusal, pl.noOtherDaemon(nil)))
	}
	return pairs, problem
}

// furtherPlaces prefers one that has the backup; then one that has copies of more of the root's folders; then one that is online.
func (pl *planner) furtherPlaces(root string, stored []backups.Pair) []Place {
	sourceNo, held := pl.machine(pl.p.Rule.Source).No, map[uuid.UUID]int{}
	for at, m := range pl.folders.byID {
		if at.daemonNo == sourceNo && m.Copy.Summary.GetContentRootId() == root {
			for _, x := range pl.folders.byName[inventory.NameOf(m.Copy.Summary)] {
				held[x.DaemonID]++
			}
		}
	}
	for _, pair := range stored {
		held[pair.Target] = math.MaxInt32
	}
	list := slices.DeleteFunc(slices.Clone(pl.others), func(at Place) bool {
		m := pl.machine(at.Daemon)
		return m.No == 0 || !pl.mayCopyTo(pl.p, m) && held[at.Daemon] != math.MaxInt32
	})
	slices.SortStableFunc(list, func(a, b Place) int {
		return cmp.Or(held[b.Daemon]-held[a.Daemon], trueLast(!pl.machine(a.Daemon).Online, !pl.machine(b.Daemon).Online))
	})
	return list
}

// pairAt stays with the root that has the backup, unless the rule names another.
func (pl *planner) pairAt(root string, at Place, stored []backups.Pair) (pair backups.Pair, problem string) {
	pair, target := backups.Pair{SourceRoot: root, Target: at.Daemon}, pl.machine(at.Daemon)
	for _, was := range stored {
		if pair.TargetRoot = was.TargetRoot; was.Target == at.Daemon && cmp.Or(at.Root, was.TargetRoot) == was.TargetRoot {
			return pair, ""
		}
	}
	switch pair.TargetRoot, problem = pl.targetRoot(target, at.Root, root); {
	case target.No == 0:
		problem = "a daemon that the policy names is forgotten"
	case !pl.can(target.No, archive.CapFolders):
		problem = fmt.Sprintf("daemon %s has a torrent client, and holds no backups of folders", target.Name)
	case pair.TargetRoot == "":
		problem = cmp.Or(problem, fmt.Sprintf("daemon %s has not reported its content roots yet", target.Name))
	}
	return pair, problem
}

// replicas copy the backups that the source root of a scan holds, which that scan leaves out. None goes where its directory is backed up
// directly, or by an older policy over another daemon: both would write one backup, and set each other back.
func (pl *planner) replicas(scan backups.Pair) (list []backups.Pair, problem string) {
	for _, b := range pl.backups {
		isHeld := b.Target == pl.p.Rule.Source && b.TargetRoot == scan.SourceRoot && b.Name != nil
		if !isHeld || !backups.SelectsAll(pl.p.Rule.Selection, scan.SourceRoot) || pl.cameThrough(b.Backup, scan.Target) {
			continue
		}
		first := pl.firstOf(b.Backup)
		rivals := slices.DeleteFunc(slices.Clone(pl.backups), func(d backups.Status) bool {
			theirs := pl.firstOf(d.Backup)
			return theirs.Policy.Source != first.Policy.Source || theirs.SourceRoot != first.SourceRoot || d.Target != scan.Target ||
				d.TargetRoot != scan.TargetRoot || d.Replicates && (d.Policy.Source == pl.p.Rule.Source || d.Policy.No > pl.p.No)
		})
		if len(rivals) > 0 {
			if !slices.ContainsFunc(rivals, func(d backups.Status) bool {
				return !d.Replicates && (d.Policy.No == first.Policy.No || backups.SelectsAll(d.Policy.Selection, d.SourceRoot))
			}) {
				problem = fmt.Sprintf("the backup of %s is not copied to %s, because policy %s writes it there too; choose another root",
					first.Source(), rivals[0].Destination(), rivals[0].Policy.Name)
			}
			continue
		}
		replica := scan
		if replica.Replicates, replica.Upstream = true, *b.Name; !slices.Contains(list, replica) {
			list = append(list, replica)
		}
	}
	return list, problem
}

// wayOf has a backup, and then each one that it is a copy of.
func (w *world) wayOf(b *backups.Backup) []*backups.Backup {
	way := []*backups.Backup{b}
	for {
		i := slices.IndexFunc(w.backups, func(up backups.Status) bool {
			return b.Replicates && up.Target == b.Policy.Source && up.TargetRoot == b.SourceRoot && up.Name != nil && *up.Name == b.Upstream
		})
		if i < 0 || slices.Contains(way, w.backups[i].Backup) {
			return way
		}
		b = w.backups[i].Backup
		way = append(way, b)
	}
}

func (w *world) firstOf(b *backups.Backup) *backups.Backup {
	way := w.wayOf(b)
	return way[len(way)-1]
}

// cameThrough reports a daemon that a backup is of, or was copied from on its way.
func (w *world) cameThrough(b *backups.Backup, daemon uuid.UUID) bool {
	return slices.ContainsFunc(w.wayOf(b), func(b *backups.Backup) bool { return b.Policy.Source == daemon })
}
