package pruning

import (
	"context"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

const (
	// maxGap bounds how much history one wrong date can delete early.
	maxGap = 7 * 24 * time.Hour
	// saveDateEvery keeps an idle server from writing every minute.
	saveDateEvery = time.Hour
)

// DateCheck notices when the date has moved far ahead of the time that the server spent running. A wrong clock, a long
// shutdown and an old backup look alike, and after each of them retention would delete weeks of history in one pass.
type DateCheck struct {
	clock clock.Clock
	lane  store.Lane

	mu      sync.Mutex
	trusted time.Time
	elapsed time.Duration // the clock's Elapsed at the trusted date

	saving sync.Mutex
	saved  time.Time
}

// OpenDateCheck continues from the date that the database last saw, or trusts the clock if it has none.
func OpenDateCheck(ctx context.Context, lane store.Lane, c clock.Clock) (*DateCheck, error) {
	d := &DateCheck{clock: c, lane: lane, trusted: c.Now(), elapsed: c.Elapsed()}
	err := lane.View(ctx, func(tx store.Reader) (err error) {
		d.saved, err = selectTrustedDate(tx)
		return err
	})
	if !d.saved.IsZero() {
		d.trusted = d.saved
	}
	return d, err
}

// Gap is how far the clock is ahead of the trusted date, or zero while that is within the limit.
func (d *DateCheck) Gap() time.Duration {
	_, gap := d.advance()
	return gap
}

// advance never moves the trusted date back, so a machine that boots in 1970 and then gets the time has no gap.
func (d *DateCheck) advance() (trusted time.Time, gap time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.clock.Now()
	elapsed := d.clock.Elapsed()
	d.trusted = d.trusted.Add(elapsed - d.elapsed)
	d.elapsed = elapsed
	gap = now.Sub(d.trusted)
	if gap > maxGap {
		return d.trusted, gap
	}
	if gap > 0 {
		d.trusted = now
	}
	return d.trusted, 0
}

// Save stores the trusted date if the stored one is an hour old.
func (d *DateCheck) Save(ctx context.Context) error {
	d.saving.Lock()
	defer d.saving.Unlock()
	trusted, _ := d.advance()
	if trusted.Sub(d.saved).Abs() < saveDateEvery {
		return nil
	}
	err := d.lane.Update(ctx, "store the date", func(tx *store.Tx) error { return putTrustedDate(tx, trusted) })
	if err == nil {
		d.saved = trusted
	}
	return err
}

// confirm takes the clock's date as correct.
func (d *DateCheck) confirm() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trusted = d.clock.Now()
	d.elapsed = d.clock.Elapsed()
}
