package schedule

import (
	"strconv"
	"time"
)

// Expectation says whether a schedule's runs keep coming. Package fire keeps it up to date.
type Expectation struct {
	SeenAt     *time.Time // when a worker last reported one of its runs; nil: never
	SeenTaskNo int64      // the task of that run, for a schedule of another scheduler
	// DueAt is when the next run should have come: for our own schedules, when the oldest run that no worker has reported was
	// made. nil: none is expected.
	DueAt     *time.Time
	OverdueAt *time.Time // when the alert was raised; nil while there is none
	// FirstRunDue marks a DueAt that follows from the timing alone: no run was seen, and its scheduler has announced none.
	FirstRunDue bool
}

const (
	// maxSkew is how far an agent's clock may be ahead of ours (agents D.5), and so how early a run may arrive.
	maxSkew = time.Minute
	// gapSlots is how many slots are searched for the longest gap: more than the office hours of a week have minutes.
	gapSlots = 3000
)

// expectAnew drops what was expected of a schedule, and its alert, when a change makes that void.
func (s *Schedule) expectAnew(before *Schedule) {
	otherTask := s.TaskName != before.TaskName || s.Engine != before.Engine
	if otherTask {
		s.SeenAt = nil
	}
	if otherTask || s.IsEnabled != before.IsEnabled || s.timingDiffers(before) {
		s.DueAt, s.OverdueAt = nil, nil
	}
}

// ExpectedAfter is when another scheduler should have sent the run that follows one seen at the time. It is nil for a schedule
// that runs once, or whose timing cannot be read.
func (s *Schedule) ExpectedAfter(seen time.Time) *time.Time {
	// Other schedulers count an interval from the last run, not on a grid.
	if every, ok := s.period(); ok {
		return new(seen.Add(every))
	}
	t, err := s.Timing()
	if err != nil || s.Kind != Cron {
		return nil
	}
	next := slotAfterRun(t, seen)
	if next == nil || s.Scheduler == celeryBeat {
		return next
	}
	// The other adapters may report UTC for local time, or number the days of the week from Monday. The longest gap between
	// two slots is the same either way, apart from the hour by which the clocks change.
	longest, end := next.Sub(seen), seen.AddDate(1, 1, 0)
	for i, at := 0, next; i < gapSlots && at.Before(end); i++ {
		after := following(t, *at)
		if after == nil {
			break
		}
		longest, at = max(longest, after.Sub(*at)), after
	}
	if longest > time.Hour+maxSkew {
		longest += time.Hour
	}
	return new(seen.Add(longest))
}

// slotAfterRun allows for a run that came early, except where slots are so close that this would skip one after every run.
func slotAfterRun(t Timing, seen time.Time) *time.Time {
	next := following(t, seen)
	if next == nil {
		return nil
	}
	after := following(t, *next)
	if after != nil && after.Sub(*next) <= maxSkew {
		return next
	}
	return following(t, seen.Add(maxSkew))
}

// period is the interval of another scheduler's schedule, which may be reported with decimals.
func (s *Schedule) period() (every time.Duration, ok bool) {
	if s.Kind != Interval {
		every, ok = beatInterval(s.Expression)
		return every, ok && s.fromBeat()
	}
	seconds, err := strconv.ParseFloat(s.Expression, 64)
	if err == nil && seconds > 0 && seconds <= maxInterval.Seconds() {
		return time.Duration(seconds * float64(time.Second)), true
	}
	every, err = parseInterval(s.Expression)
	return every, err == nil
}

// AwaitsFirstRun reports whether it is an entry of Celery beat, or an expected task, that no worker has reported yet.
func (s *Schedule) AwaitsFirstRun() bool { return (s.fromBeat() || s.OnlyExpects()) && s.SeenAt == nil }

// Sender names who sends the schedule's task.
func Sender(scheduler string) string {
	if scheduler == External {
		return "whatever sends the task"
	}
	return scheduler
}

// Unmonitored reports whether a missing run of another scheduler would go unnoticed, because nothing says when it is due.
func (s *Schedule) Unmonitored(now time.Time) bool {
	return !s.Ours() && s.DueAt == nil && s.ExpectedAfter(now) == nil
}

// WhyOverdue says what is known of an overdue schedule, and where to look.
func (s *Schedule) WhyOverdue() string {
	due := s.DueAt.UTC().Format(time.RFC3339)
	switch {
	case s.Ours():
		return "No worker has reported a run since the one of " + due + ". Check that an agent is online and that a worker consumes its queue."
	case s.FirstRunDue:
		return "Its first run was expected by " + due + ", and no worker has reported " + s.TaskName +
			". Check that " + Sender(s.Scheduler) + " is running, and that a worker consumes the queue and reports its tasks."
	case s.SeenAt == nil:
		return s.Scheduler + " planned a run for " + due + " and has not reported a later one. Check that it is running."
	}
	return "A run was expected by " + due + ", and no worker has reported " + s.TaskName + " since " + s.SeenAt.UTC().Format(time.RFC3339) +
		". Check that " + Sender(s.Scheduler) + " is running and that a worker consumes the queue."
}
