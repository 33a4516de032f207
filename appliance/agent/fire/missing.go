package fire

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// A run is missing when its task was not submitted, or when it is unconfirmed: an agent got it and nothing says whether its task was
// submitted, because no result came or the agent's call to the broker timed out. A missing run is never sent again. It raises its
// schedule's alert even if the next run succeeds in time, because nothing else would tell the owner.

const (
	// indeterminate is the word by which agents mark a failure that may have taken effect.
	indeterminate = "INDETERMINATE"
	// missingFor is how long a missing run needs attention, whatever later slots do.
	missingFor = 24 * time.Hour
	// longestWait bounds the search for missing runs: a run may have been buffered this long before it was sent.
	longestWait = 7 * 24 * time.Hour
)

// checkFirst is the advice for an unconfirmed run whose task no worker has reported.
const checkFirst = "Check whether the task ran, or still waits in the broker, before you run it again."

// endedRun is a missing run, or a trigger that has succeeded.
type endedRun struct {
	submission
	manual bool
}

// missingRuns are the missing runs of a schedule that need attention, oldest first.
type missingRuns struct {
	unsubmitted, unconfirmed []submission
}

// missingOf returns the schedule's recent missing runs that no user has dealt with.
func missingOf(tx store.Reader, s *schedule.Schedule) (m missingRuns, err error) {
	since := tx.Now().Add(-missingFor)
	// A recent trigger may have been spent on a run that is no longer recent.
	runs, err := endedRuns(tx, s.No, since.Add(-missingFor))
	if err != nil {
		return m, err
	}
	for _, run := range runs {
		if run.manual && s.CatchUp == schedule.FireAll {
			m.addTrigger(run.submission)
		} else {
			m.add(run.submission)
		}
	}
	isOld := func(run submission) bool { return run.endedAt.Before(since) }
	m.unsubmitted = slices.DeleteFunc(m.unsubmitted, isOld)
	m.unconfirmed = slices.DeleteFunc(m.unconfirmed, isOld)
	return m, nil
}

func (m *missingRuns) add(run submission) {
	switch {
	case run.succeeded:
	case run.unconfirmed:
		m.unconfirmed = append(m.unconfirmed, run)
	default:
		m.unsubmitted = append(m.unsubmitted, run)
	}
}

// addTrigger lets a trigger take the place of one run that was missing when it was made. Unconfirmed runs go last, so that the
// warning to check them stays. A trigger that was not submitted was only an attempt, and changes nothing.
func (m *missingRuns) addTrigger(trigger submission) {
	for _, runs := range []*[]submission{&m.unsubmitted, &m.unconfirmed} {
		i := lastMissingAt(*runs, trigger.firedAt)
		if i < 0 {
			continue
		}
		if !trigger.succeeded && !trigger.unconfirmed {
			return
		}
		if run := &(*runs)[i]; run.earlierSlots > 0 {
			run.earlierSlots--
		} else {
			*runs = slices.Delete(*runs, i, i+1)
		}
		break
	}
	m.add(trigger)
}

// lastMissingAt returns the index of the newest run that needed attention at the time, or -1.
func lastMissingAt(runs []submission, at time.Time) int {
	for i, run := range slices.Backward(runs) {
		if age := at.Sub(run.endedAt); age >= 0 && age <= missingFor {
			return i
		}
	}
	return -1
}

// newest returns the zero value for no runs.
func newest(runs []submission) submission {
	if len(runs) == 0 {
		return submission{}
	}
	return runs[len(runs)-1]
}

func (m missingRuns) count() int { return m.countUnsubmitted() + len(m.unconfirmed) }

func (m missingRuns) countUnsubmitted() (n int) {
	for _, run := range m.unsubmitted {
		n += 1 + run.earlierSlots
	}
	return n
}

// whyUnsubmitted names the newest run that was not submitted, and counts the others.
func (m missingRuns) whyUnsubmitted() string {
	why := newest(m.unsubmitted).failure()
	if n := m.countUnsubmitted(); n > 1 {
		why += fmt.Sprintf(" It is one of %d such runs in the last 24 hours.", n)
	}
	return why
}

// whatIsLeft tells the owner of a schedule that must run every slot how many runs it lacks, and how to end that. For other
// schedules it is empty.
func (m missingRuns) whatIsLeft(s *schedule.Schedule, project string) string {
	if s.CatchUp != schedule.FireAll || m.count() == 0 {
		return ""
	}
	left := human.Count(m.count(), "run")
	if n := len(m.unconfirmed); n > 0 {
		left += fmt.Sprintf(" (%d unconfirmed)", n)
	}
	ref := s.ID.String() + " --project " + project
	dismiss := "`signalbox schedules disable " + ref + "`"
	if s.NextRunAt != nil { // a schedule without another slot cannot be enabled
		dismiss += ", then `signalbox schedules enable " + ref + "`"
	}
	return "Left to make up: " + left + ". Each successful `signalbox schedules trigger " + ref + "` makes up for one. " +
		"To dismiss what is left: " + dismiss + "."
}

// explain describes the newest unconfirmed run, or else the newest that was not submitted.
func (m missingRuns) explain(tx store.Reader, s *schedule.Schedule) (Overdue, error) {
	run := m.foremost()
	o := Overdue{ScheduledFor: run.scheduledFor, Unconfirmed: run.unconfirmed, Overtaken: !run.unconfirmed}
	if run.unconfirmed {
		o.Why = run.failure()
	} else {
		o.Why = m.whyUnsubmitted()
	}
	return o.withRemedy(tx, s, run, m)
}

func (m missingRuns) foremost() submission {
	if len(m.unconfirmed) > 0 {
		return newest(m.unconfirmed)
	}
	return newest(m.unsubmitted)
}

// ScheduleWithGaps is a schedule with missing runs that need attention.
type ScheduleWithGaps struct {
	schedule.Schedule
	Explained Overdue
	Missing   int
	Since     time.Time // when the run ended that is explained
}

// ListWithGaps returns the project's schedules that have an unconfirmed run, or that must run every slot and lack a run. With any
// catch_up but fire_all_missed the owner accepts a later run in place of one that was not submitted, so one notification is enough.
// An overdue schedule is left to schedule.ListOverdue, unless it has an unconfirmed run.
func ListWithGaps(tx store.Reader, projectNo int64) ([]ScheduleWithGaps, error) {
	nos, err := schedulesThatMayHaveGaps(tx, projectNo)
	if err != nil {
		return nil, err
	}
	var list []ScheduleWithGaps
	for _, no := range nos {
		s, err := schedule.ByNo(tx, no)
		if err != nil {
			return nil, err
		}
		m, err := missingOf(tx, &s)
		if err != nil {
			return nil, err
		}
		if m.count() == 0 || s.OverdueAt != nil && len(m.unconfirmed) == 0 {
			continue
		}
		entry := ScheduleWithGaps{Schedule: s, Missing: 1, Since: m.foremost().endedAt}
		if s.CatchUp == schedule.FireAll {
			entry.Missing = m.count()
		}
		if s.OverdueAt != nil {
			entry.Explained, err = ExplainOverdue(tx, &s)
		} else {
			entry.Explained, err = m.explain(tx, &s)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, entry)
	}
	return list, nil
}

// awaitsMissingRun reports whether a missing run is among those that the schedule awaits.
func awaitsMissingRun(tx store.Reader, s *schedule.Schedule) (bool, error) {
	// Each check asks this, so it must not read the runs of an outage that is over.
	if may, err := mayLackRunFrom(tx, s.No, *s.DueAt); err != nil || !may {
		return false, err
	}
	m, err := missingOf(tx, s)
	isAwaited := func(runs []submission) bool { return len(runs) > 0 && !newest(runs).firedAt.Before(*s.DueAt) }
	return isAwaited(m.unsubmitted) || isAwaited(m.unconfirmed), err
}

// awaitAgain makes a schedule await a run that has just ended without a task, because later runs may have overtaken it.
func awaitAgain(tx *store.Tx, fireNo int64) error {
	fire, err := fireByNo(tx, fireNo)
	if err != nil {
		return err
	}
	missing, err := isMissing(tx, fireNo)
	if err != nil || !fire.Unconfirmed && !missing {
		return err
	}
	return schedule.ExpectRunAgain(tx, fire.ScheduleNo, fire.FiredAt)
}
