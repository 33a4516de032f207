package fire

import (
	"fmt"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/store"
)

// A run whose task was not submitted is never sent again. It raises its schedule's alert even if the next run succeeds in time,
// because nothing else would tell the owner that it is missing.

// Unsubmitted are the recent runs of a schedule whose tasks were not submitted, and that no user has dealt with.
type Unsubmitted struct {
	submission // the newest
	scheduleNo int64
	Count      int64
}

// Since is when the newest one failed.
func (u Unsubmitted) Since() time.Time { return u.endedAt }

// Why says which runs are missing.
func (u Unsubmitted) Why() string {
	if u.Count == 1 {
		return u.failure()
	}
	return fmt.Sprintf("%s It is one of %d such runs in the last 24 hours.", u.failure(), u.Count)
}

// ScheduleWithGaps is a schedule that must run every slot, with the runs that it lacks.
type ScheduleWithGaps struct {
	schedule.Schedule
	Runs Unsubmitted
}

// ListWithGaps returns the project's schedules whose unsubmitted runs still need attention. With any catch_up but
// fire_all_missed the owner accepts a later run in their place, so one notification is enough.
func ListWithGaps(tx store.Reader, projectNo int64) ([]ScheduleWithGaps, error) {
	all, err := unsubmittedOfProject(tx, projectNo)
	if err != nil {
		return nil, err
	}
	var list []ScheduleWithGaps
	for _, runs := range all {
		s, err := schedule.ByNo(tx, runs.scheduleNo)
		if err != nil {
			return nil, err
		}
		if s.CatchUp == schedule.FireAll {
			list = append(list, ScheduleWithGaps{Schedule: s, Runs: runs})
		}
	}
	return list, nil
}

// awaitsMissingRun reports whether an unconfirmed or unsubmitted run is among those that the schedule awaits.
func awaitsMissingRun(tx store.Reader, s *schedule.Schedule) (bool, error) {
	unconfirmed, err := newestUnconfirmed(tx, s.No)
	if err != nil {
		return false, err
	}
	unsubmitted, err := unsubmittedOfSchedule(tx, s.No, *s.DueAt)
	awaitsUnconfirmed := unconfirmed.found() && !unconfirmed.firedAt.Before(*s.DueAt)
	return awaitsUnconfirmed || unsubmitted.found(), err
}

// awaitAgain makes a schedule await a run that has just ended without a task, because later runs may have overtaken it.
func awaitAgain(tx *store.Tx, fireNo int64) error {
	fire, err := fireByNo(tx, fireNo)
	if err != nil {
		return err
	}
	unsubmitted, err := isUnsubmitted(tx, fireNo)
	if err != nil || !fire.Unconfirmed && !unsubmitted {
		return err
	}
	return schedule.ExpectRunAgain(tx, fire.ScheduleNo, fire.FiredAt)
}
