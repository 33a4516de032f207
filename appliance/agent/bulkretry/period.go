package bulkretry

import (
	"context"
	"time"

	"signalbox/appliance/agent/task"
)

// TimeMismatch counts the tasks that a period would select differently by their own times than by arrival.
type TimeMismatch struct {
	Outside int // selected, but they ran outside the period
	Missed  int // at least so many ran in it, but arrived outside
}

func (f *Filter) excludes(at time.Time) bool {
	return at.Before(f.Since) || !f.Until.IsZero() && !at.Before(f.Until)
}

// timeMismatch is zero if the request says which time it means.
func (s *Service) timeMismatch(ctx context.Context, r Request, selected []Task) (m TimeMismatch, err error) {
	f := r.Filter
	if f.Time != "" || f.namesTasks() || f.Since.IsZero() && f.Until.IsZero() {
		return m, nil
	}
	for _, t := range selected {
		if f.excludes(t.activeAt) {
			m.Outside++
		}
	}
	r.Filter.Time = task.TimeActivity
	active, err := s.resolve(ctx, r)
	for _, t := range active.tasks {
		if f.excludes(t.CreatedAt) {
			m.Missed++
		}
	}
	return m, err
}
