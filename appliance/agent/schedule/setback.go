package schedule

import (
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
)

// countFrom makes slots count from now, but never from before the schedule was created. If that was under a clock that was
// wrongly ahead, it was created no later than now.
func (s *Schedule) countFrom(c clock.Clock, now time.Time) {
	if date.Disproved(c, s.CreatedAt, now) {
		s.CreatedAt = now
	}
	now = clock.Later(now, s.CreatedAt)
	s.DecidedAt = now.Truncate(time.Second)
}

// rewind reopens the slots that were skipped ahead of now, except those from before activeSince.
func (s *Schedule) rewind(c clock.Clock, now time.Time) {
	decided := s.DecidedAt
	s.countFrom(c, now)
	if s.activeSince.After(s.DecidedAt) && !date.Disproved(c, s.activeSince, now) {
		s.DecidedAt = s.activeSince
	}
	s.DecidedAt = clock.Earlier(s.DecidedAt, decided)
}

// skipInactive drops the slots that only look missed because the clock was behind: the schedule was not active at their time.
func (s *Schedule) skipInactive(c clock.Clock, now time.Time, grace time.Duration) {
	since := date.Latest(c, s.activeSince)
	wasEstimated := since.After(s.activeSince)
	isLate := now.Sub(*s.NextRunAt) >= grace
	if (isLate || wasEstimated) && s.DecidedAt.Before(since) && !now.Before(since) {
		s.DecidedAt = since
	}
}
