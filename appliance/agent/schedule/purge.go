package schedule

import (
	"context"
	"time"

	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// Gone is woken after every commit that deleted a schedule: RunPurge looks again.
type Gone struct{}

// Bounds of the purge: a schedule may have millions of fires, and nobody else is to wait for them.
const (
	purgeSlice = 200 // rows of one transaction
	purgeMost  = 50  // schedules looked up at a time
)

// RunPurge removes what deleted schedules have left, until ctx ends: at the start what an earlier run has not come to, then
// whatever is deleted. It is woken through Gone and reads nothing in between. Failures go to Options.Trouble and are tried
// again. Run it once.
func (s *Schedules) RunPurge(ctx context.Context) error {
	watch := s.hub.Watch(Gone{})
	defer watch.Stop()
	loop.Loop{
		Clock: s.opts.Clock,
		Hint:  watch.C(),
		Pause: retryPurge,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) {
			_, err := s.Purge(ctx)
			return time.Time{}, err
		},
		Trouble: func(err error) { s.opts.Trouble("purge deleted schedules", err) },
	}.Run(ctx)
	return nil
}

// retryPurge is the wait after a failure of the purge.
const retryPurge = 10 * time.Second

// Purge removes what deleted schedules have left, in slices, and returns how many rows that were. It stops between two slices
// when ctx ends; what is left then is the next call's.
func (s *Schedules) Purge(ctx context.Context) (n int, err error) {
	for {
		nos, err := store.Get(ctx, s.st, func(tx store.Reader) ([]int64, error) { return schedulesDeleted(tx, purgeMost) })
		if err != nil || len(nos) == 0 {
			return n, err
		}
		for _, no := range nos {
			removed, err := sliced.Run(ctx, func(ctx context.Context) (removed int, more bool, err error) {
				var gone bool
				err = s.st.Update(ctx, "purge deleted schedule", func(tx *store.Tx) (err error) {
					removed, gone, err = purgeSchedule(tx, no, purgeSlice)
					return err
				})
				return removed, !gone, err
			})
			if n += removed; err != nil {
				return n, err
			}
			n++ // the schedule itself
		}
	}
}
