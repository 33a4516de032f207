package schedule

import (
	"slices"
	"time"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// A schedule that its agent stops reporting is deleted for every reader, but its row and runs are kept, since the next deploy may
// bring it back. Its removal is unexpected, and needs attention, until something explains it.

const (
	// KeepRemoved is how long a removed schedule can come back with its runs, and needs attention.
	KeepRemoved = 7 * 24 * time.Hour
	// deployOverlap is how long the old processes of a rolling deploy may go on reporting an entry that the new ones have renamed.
	deployOverlap = 15 * time.Minute
)

// Removed is a schedule that its agent no longer reports.
type Removed struct {
	Schedule
	At time.Time

	lastReportedAt time.Time
	isUnexpected   bool
}

// bringBack restores the removed schedule of that name and returns it, still disabled; nil if there is none.
func bringBack(tx *store.Tx, projectNo int64, scheduler, name string) (*Schedule, error) {
	found, err := removedByName(tx, projectNo, scheduler, name)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	row := &found[0].Schedule
	row.AnchorAt = tx.Now()
	return row, setRestored(tx, row.No, row.AnchorAt)
}

// explainRemovals marks the removals as expected whose task another schedule has taken over. That is stored, so that it still holds
// when the other is deleted in turn.
func explainRemovals(tx *store.Tx, projectNo int64) error {
	removed, err := removedForUnexpectedTasks(tx, projectNo)
	if err != nil || len(removed) == 0 {
		return err
	}
	candidates, err := schedulesForUnexpectedTasks(tx, projectNo)
	if err != nil {
		return err
	}
	type task struct{ engine, name string }
	byTask := map[task][]*Removed{}
	for i := range removed {
		r := &removed[i]
		key := task{r.Engine, r.TaskName}
		byTask[key] = append(byTask[key], r)
	}
	for i := range candidates {
		s := &candidates[i]
		for _, r := range s.replacedAmong(byTask[task{s.Engine, s.TaskName}]) {
			if !r.isUnexpected {
				continue
			}
			r.isUnexpected = false
			if err := setRemovalExpected(tx, r.No); err != nil {
				return err
			}
		}
	}
	return nil
}

// replacedAmong returns those removed schedules of its task that s stands in for. It takes the closest match, so that renaming one
// entry hides no removal of another.
func (s *Schedule) replacedAmong(removed []*Removed) []*Removed {
	removed = filter(removed, s.mayReplace)
	sameEntry := func(r *Removed) bool { return s.ExternalID != nil && *s.ExternalID == optional.Value(r.ExternalID) }
	sameArguments := func(r *Removed) bool { return s.sameArguments(&r.Schedule) }
	for _, matches := range []func(*Removed) bool{sameEntry, sameArguments} {
		if slices.ContainsFunc(removed, matches) {
			return filter(removed, matches)
		}
	}
	return removed
}

// mayReplace reports whether s is r in another scheduler, or is a new entry. One that ran beside r does other work.
func (s *Schedule) mayReplace(r *Removed) bool {
	if s.OnlyExpects() {
		return false
	}
	if s.Scheduler != r.Scheduler && (s.Name == r.Name || s.sameArguments(&r.Schedule)) {
		return true
	}
	isNew := s.AnchorAt.After(r.AnchorAt) && s.AnchorAt.After(r.lastReportedAt.Add(-deployOverlap))
	cameBackAlone := s.CreatedAt.Before(r.At) && s.AnchorAt.After(r.At)
	return s.IsEnabled && isNew && !cameBackAlone
}

func filter(all []*Removed, keep func(*Removed) bool) (kept []*Removed) {
	for _, r := range all {
		if keep(r) {
			kept = append(kept, r)
		}
	}
	return kept
}
