package copies

import (
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// Whereabouts is what the check by content knows of the files of an eviction.
type Whereabouts struct {
	DaemonNo    int64
	ResourceIDs []string // of the listed folders that are expected to have them
	// Pending: a folder has changed or left its place since its last check.
	Pending bool
	// Checked: all are as they were checked, some are listed, and they lack only the Missing files.
	Checked bool
	Missing folder.Group
	// LostEdits are those of the Missing files that had replaced evicted ones. No comparison by name misses them.
	LostEdits folder.Group

	lacking []place // the folders that lack files
}

// WatchedEvictions reads the whereabouts of the evictions that policies report on, by job.
func WatchedEvictions(tx store.Reader) (map[int64]Whereabouts, error) {
	checks, err := selectWatchedChecks(tx)
	if err != nil {
		return nil, err
	}
	byJob := map[int64][]evictedCheck{}
	for _, e := range checks {
		byJob[e.jobNo] = append(byJob[e.jobNo], e)
	}
	all := make(map[int64]Whereabouts, len(byJob))
	for jobNo, list := range byJob {
		if all[jobNo], err = whereaboutsOf(tx, list); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func whereaboutsOf(tx store.Reader, checks []evictedCheck) (w Whereabouts, err error) {
	var missing, edits []folder.File
	for _, e := range checks {
		now, listed, err := selectSummary(tx, e.copy)
		if err != nil {
			return w, err
		}
		w.DaemonNo = e.copy.daemonNo
		if listed && hasTree(now) {
			w.Pending = w.Pending || !e.isOf(now)
			w.ResourceIDs = append(w.ResourceIDs, e.copy.resource)
		} else {
			w.Pending = w.Pending || e.copyState != ""
		}
		more, err := selectMissingFiles(tx, e)
		if err != nil {
			return w, err
		}
		if len(more) == 0 {
			continue
		}
		missing = append(missing, more...)
		w.lacking = append(w.lacking, e.copy)
		if more, err = selectEdits(tx, e); err != nil {
			return w, err
		}
		edits = append(edits, more...)
	}
	if w.Checked = !w.Pending && len(w.ResourceIDs) > 0; w.Checked {
		folder.Sort(missing)
		folder.Sort(edits)
		missing = slices.Compact(missing)
		w.Missing = groupOf(missing)
		w.LostEdits = groupOf(without(missing, func(f folder.File) bool { return !folder.Contains(edits, f) }))
	}
	return w, nil
}

// isOf reports a folder that has the files which it had at the last check.
func (e evictedCheck) isOf(s *pb.ResourceSummary) bool {
	return strings.HasPrefix(e.copyState, s.GetResource().GetIdentity().GetTreeFingerprint())
}

func groupOf(files []folder.File) (g folder.Group) {
	for _, f := range files {
		g.Add(f.Path, f.Size)
	}
	return g
}

// lostEvicted returns the evicted files that the alert about a lacking copy is about.
func (a *absence) lostEvicted(tx store.Reader) (g folder.Group, err error) {
	if a.state != lacking {
		return g, nil
	}
	lost, err := lostEvictedAt(tx, a.place)
	return groupOf(lost), err
}

// lostEvictedAt returns the evicted files that a folder lacks and that nobody has dismissed. Each path begins with the folder that the
// file was evicted from, because another file may have its name in the present one.
func lostEvictedAt(tx store.Reader, at place) (lost []folder.File, err error) {
	checks, err := selectEvictedChecks(tx, at)
	if err != nil {
		return nil, err
	}
	for _, e := range checks {
		if !e.alerts {
			continue
		}
		missing, err := selectMissingFiles(tx, e)
		if err != nil {
			return nil, err
		}
		dismissed, err := selectDismissedFiles(tx, e)
		if err != nil {
			return nil, err
		}
		for _, f := range except(missing, dismissed) {
			f.Path = path.Join(e.name, f.Path)
			lost = append(lost, f)
		}
	}
	folder.Sort(lost)
	return slices.Compact(lost), nil
}
