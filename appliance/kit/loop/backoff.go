package loop

import (
	"time"

	"github.com/sethvargo/go-retry"
)

// Backoff is a pause that doubles with each failure. It has no state, so the count of failures may come from the database.
type Backoff struct{ Initial, Cap time.Duration }

// Delay returns min(Cap, Initial·2ⁿ). n counts from 0.
func (b Backoff) Delay(n int) time.Duration {
	doubling := retry.NewExponential(max(b.Initial, 1)) // it panics at 0
	d, _ := retry.WithCappedDuration(b.Cap, doubling)(uint64(max(n, 0)))
	return d
}

// Jittered is Delay times a factor from 0.5 to 1 that random, from 0 to 1, chooses (archive 2.5).
func (b Backoff) Jittered(n int, random float64) time.Duration {
	half := b.Delay(n) / 2
	return half + time.Duration(float64(half)*random)
}
