package migrate

import (
	"fmt"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive/snapshot"
)

func snapshotsAmong(records []*snapshot.Snapshot) []*snapshot.Snapshot {
	return slices.DeleteFunc(slices.Clone(records), func(r *snapshot.Snapshot) bool { return r.Deleted })
}

// check holds the finished records against the logs. The last snapshot before a job must have each version that the job has retired,
// and none of the files that it has added.
func (m *migration) check(records []*snapshot.Snapshot) error {
	snapshots := snapshotsAmong(records)
	for _, f := range m.folders {
		var made time.Time // the logs before that are of an earlier copy
		for _, l := range f.logs {
			if l.First && l.At.After(made) {
				made = l.At
			}
		}
		for _, l := range f.logs {
			next, _ := slices.BinarySearchFunc(snapshots, l.At, func(s *snapshot.Snapshot, at time.Time) int { return s.Time.Compare(at) })
			wasAbsent := f.origin != nil && absenceAt(f.origin.Absences, l.At.Add(-1)) >= 0
			if !l.At.After(made) || wasAbsent {
				continue
			}
			var before snapshot.Hash
			if next > 0 {
				before = snapshots[next-1].Tree
			}
			if err := m.checkLog(f, l, before); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *migration) checkLog(f *folder, l *log, before snapshot.Hash) (disagreement error) {
	look := edits{}
	for _, c := range l.Changes {
		var retired *snapshot.Entry
		if j := m.jobs[l.Job]; j != nil {
			retired = j.entries[path.Join(l.Folder, c.Path)]
		}
		if c.Kind != added && !(isFile(retired) && c.isVersion(retired)) {
			continue
		}
		name := path.Join(path.Dir(f.path), path.Base(l.Folder), c.Path)
		look.then(name, func(e *snapshot.Entry) *snapshot.Entry {
			agrees := isFile(e) == (c.Kind != added) && (c.Kind == added || fileOf(name, e) == fileOf(name, retired))
			if !agrees {
				disagreement = fmt.Errorf("the snapshots and the log of job %s disagree about %s", l.Job, m.root.Path(name))
			}
			return e
		})
	}
	if _, err := m.edit(before, look); err != nil {
		return err
	}
	return disagreement
}
