package schedule

import (
	"fmt"
	"math"

	"signalbox/store"
)

// DecideMissed decides every slot that is due, as after downtime, but gives the runs to keep instead of starting them. It is for
// the start after a restore. A schedule whose catch_up is skip gets its newest run too, so that a person learns of it.
func (s *Scheduler) DecideMissed(tx *store.Tx, keep func(*store.Tx, NewFire) (Fired, error)) error {
	due, err := schedulesDue(tx, DueQuery{UpTo: tx.Now(), Limit: math.MaxInt32})
	if err != nil {
		return err
	}
	lim := limits{grace: s.opts.Grace, most: s.opts.CatchUpMost, fires: math.MaxInt32, scan: max(batchScan, 2*s.opts.CatchUpMost)}
	for _, d := range due {
		row := d.Schedule
		t, err := row.unfiredSlots()
		if err != nil || !d.ProjectActive { // Step starts no run of these
			continue
		}
		row.skipInactive(s.opts.Clock, tx.Now(), s.opts.Grace)
		how := row.CatchUp
		if how == Skip {
			how = FireOne
		}
		for row.NextRunAt != nil && !row.NextRunAt.After(tx.Now()) {
			p := decide(t, how, row.DecidedAt, tx.Now(), lim)
			if p.misfire != nil && row.CatchUp == Skip {
				p.misfire.Reason = MisfireSkip
			}
			if _, err := s.carryOut(tx, &row, p, keep); err != nil {
				return fmt.Errorf("schedule %s: %w", row.ID, err)
			}
		}
	}
	// If the clock is behind, further slots will look missed once it is corrected. The lost server may have run those too.
	return setAllActiveSince(tx, tx.Now())
}
