package copies

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/store"
)

// noteReplaced stores what a refresh is about to replace. After STAGE the inventory still shows the copy as the preflight saw it.
func noteReplaced(tx *store.Tx, jobNo int64) error {
	j, err := selectProven(tx, jobNo)
	if err != nil {
		return err
	}
	refresh := j.def.GetTree().GetRefresh()
	if refresh == nil || len(refresh.GetMends()) > 0 || !plain(j.def.GetSource().GetIdentity()) {
		return nil
	}
	was, listed, err := selectSummary(tx, place{j.targetNo, refresh.GetResourceId()})
	isReread := listed && was.GetContentRevision() == "" && was.GetProblem() == "" // and has its former fingerprint meanwhile
	if err != nil || !isReread && was.GetContentRevision() != refresh.GetContentRevision() || keyOfSummary(was) == KeyOf(j.def.GetSource().GetIdentity()) {
		return err
	}
	return putReplaced(tx, jobNo, was)
}

// noteEmptied counts a copy as gone if a refresh has kept none of its files, and left fewer files and less than half of the bytes.
// Any other refresh makes a new version of the same folder, which is no loss. So does one that was meant, as a restore always is.
func (s *Service) noteEmptied(tx *store.Tx, j *proven, at place) error {
	if archive.IsAsOf(j.def.GetSource().GetResourceId()) {
		return nil
	}
	was, err := selectReplacedBy(tx, j.no)
	if err != nil || !intact(was) {
		return err
	}
	now := j.reading(nil)
	if !j.retiresAll(was.GetFileCount()) || now.files >= int64(was.GetFileCount()) || uint64(now.bytes) >= was.GetLogicalBytes()/2 {
		return nil
	}
	if meant, err := followsPurpose(tx, j.no); err != nil || meant {
		return err
	}
	if err := putEmptied(tx, at, was); err != nil {
		return err
	}
	tx.Hint(func() { s.o.Hub.Wake(AbsencesKey{}) })
	return s.weighAbsences(tx, keyOfSummary(was))
}

// followsPurpose reports a refresh that empties a copy on purpose, or passes on such a refresh to a copy of that copy. The daemon in
// between may not have received the moved files yet, so only the first refresh of a chain can tell.
func followsPurpose(tx *store.Tx, jobNo int64) (bool, error) {
	if meant, err := emptiedOnPurpose(tx, jobNo); err != nil || meant {
		return meant, err
	}
	upstreamNo, found, err := selectUpstreamRefresh(tx, jobNo)
	if err != nil || !found {
		return false, err
	}
	return followsPurpose(tx, upstreamNo)
}

// retiresAll reports a refresh that moves all files of a copy to the trash. They have the first indices of its tree.
func (j *proven) retiresAll(files uint32) bool {
	retired, _ := archive.ReadIndexSet("retired", j.def.GetTree().GetRefresh().GetRetired()) // the job was made with it
	for i := range files {
		if !retired.Contains(i) {
			return false
		}
	}
	return true
}

// restorable returns, by key, a job that can restore content which has no intact copy outside a trash. only is a key, or "" for all.
func restorable(tx store.Reader, only string) (map[string]uuid.UUID, error) {
	trash, err := selectTrash(tx, only)
	if err != nil {
		return nil, err
	}
	jobs := map[string]uuid.UUID{}
	for _, t := range trash {
		key := KeyOf(t.source.GetIdentity())
		if t.ended || key == "" || jobs[key] != uuid.Nil {
			continue
		}
		absences, err := selectAbsences(tx, key)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(absences, func(a *absence) bool { return a.alert != "" }) {
			continue
		}
		left, err := remainsOf(tx, key, absences)
		if err != nil {
			return nil, err
		}
		if len(left.intactAt) == 0 {
			jobs[key] = t.job
		}
	}
	return jobs, nil
}
