package copyfile

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

// burst is small, so that time which nobody has used is not saved up.
const burst = 1 << 10

// Bucket limits bytes per second over all who share it. A nil *Bucket does not limit. Safe for concurrent use.
type Bucket struct {
	clock  clock.Clock
	limits []*rate.Limiter
}

// NewBucket returns a limit in bytes per second; 0 does not limit.
func NewBucket(c clock.Clock, perSecond int64) *Bucket {
	return &Bucket{c, []*rate.Limiter{rate.NewLimiter(limitOf(perSecond), burst)}}
}

func limitOf(perSecond int64) rate.Limit {
	if perSecond <= 0 {
		return rate.Inf
	}
	return rate.Limit(perSecond)
}

// All returns a limit that keeps to others, which stay shared with whoever else has them.
func All(parts ...*Bucket) *Bucket {
	all := &Bucket{}
	for _, p := range parts {
		if p != nil && p.clock != nil {
			all.clock, all.limits = p.clock, append(all.limits, p.limits...)
		}
	}
	return all
}

// Step is how many bytes to read at a time: few enough under a low limit for progress to move several times a second.
func (b *Bucket) Step() int {
	const least, most = 16 << 10, 1 << 20
	if perSecond := b.Rate(); perSecond > 0 {
		return int(min(max(perSecond/4, least), most))
	}
	return most
}

// Rate returns the limit in bytes per second, 0 for none.
func (b *Bucket) Rate() int64 {
	if b == nil {
		return 0
	}
	lowest := rate.Inf
	for _, l := range b.limits {
		lowest = min(lowest, l.Limit())
	}
	if lowest == rate.Inf {
		return 0
	}
	return int64(lowest)
}

// SetRate changes the limit of a NewBucket.
func (b *Bucket) SetRate(perSecond int64) { b.limits[0].SetLimitAt(b.now(), limitOf(perSecond)) }

// now runs on evenly when the machine's clock is set.
func (b *Bucket) now() time.Time { return time.Unix(0, 0).Add(b.clock.Elapsed()) }

// Wait blocks until the first of n bytes may be used. It returns the cause when ctx ends first; the bytes then count as used.
func (b *Bucket) Wait(ctx context.Context, n int) error {
	if b.Rate() == 0 {
		return nil
	}
	now, wait := b.now(), time.Duration(0)
	for _, l := range b.limits {
		wait = max(wait, l.ReserveN(now, min(n, burst)).DelayFrom(now))
		for left := n - burst; left > 0; left -= burst { // a reservation cannot exceed the burst
			l.ReserveN(now, min(left, burst))
		}
	}
	if wait > 0 && !loop.Sleep(ctx, b.clock, wait) {
		return context.Cause(ctx)
	}
	return nil
}
