package fire

import (
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/store"
)

const (
	// longGap is how long a schedule must go without a run for its skipped slots to be reported. A restart takes less.
	longGap = 5 * time.Minute
	// skippedTogether covers the transactions in which the slots of one outage are skipped.
	skippedTogether = time.Minute
)

// gap is a series of slots that a schedule's catch_up has left out.
type gap struct {
	scheduleNo      int64
	first, last, at time.Time // two slots, and when they were skipped
	slots           int64
	wereBuffered    bool // they had waited for an agent or the broker; otherwise the server has missed them
}

// SkippedRuns sums up a schedule's long gaps of the last 24 hours.
type SkippedRuns struct {
	Schedule schedule.Schedule
	Runs     int64
	Since    time.Time // the first slot of all

	// These describe the newest gap.
	First, Last, At time.Time
	WereBuffered    bool
	HasRunSince     bool
}

// ListSkipped returns the project's schedules whose catch_up has left out runs after an outage. Where every run counts,
// ListWithGaps has them instead.
func ListSkipped(tx store.Reader, projectNo int64) (list []SkippedRuns, err error) {
	gaps, err := selectGaps(tx, projectNo, tx.Now().Add(-missingFor))
	if err != nil {
		return nil, err
	}
	for _, g := range joinGaps(gaps) {
		s, err := schedule.ByNo(tx, g.scheduleNo)
		if err != nil {
			return nil, err
		}
		if !g.needsReport(&s) {
			continue
		}
		if len(list) == 0 || list[len(list)-1].Schedule.No != s.No {
			list = append(list, SkippedRuns{Schedule: s, Since: g.first})
		}
		all := &list[len(list)-1]
		all.Runs += g.slots
		all.First, all.Last, all.At, all.WereBuffered = g.first, g.last, g.at, g.wereBuffered
		all.HasRunSince, err = hasRunAfter(tx, s.No, g.last)
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// joinGaps makes one gap of those that belong to one outage.
func joinGaps(parts []gap) (gaps []gap) {
	for _, part := range parts {
		n := len(gaps) - 1
		if n < 0 || gaps[n].scheduleNo != part.scheduleNo || part.at.Sub(gaps[n].at).Abs() > skippedTogether {
			gaps = append(gaps, part)
			continue
		}
		gaps[n].last, gaps[n].at = part.last, part.at
		gaps[n].slots += part.slots
	}
	return gaps
}

// needsReport leaves out short gaps, and those that make their schedule overdue.
func (g *gap) needsReport(s *schedule.Schedule) bool {
	timing, err := s.Timing()
	if err != nil { // the scheduler disables it
		return false
	}
	next, hasNext := timing.Next(g.last)
	if !hasNext || g.wereBuffered && next.Sub(g.at) >= longGap && s.CatchUp == schedule.Skip {
		return false
	}
	return max(next.Sub(g.first), g.at.Sub(g.first)) >= longGap
}
