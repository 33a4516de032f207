package copyfile

import (
	"context"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

// Bucket limits bytes per second over all who share it. A nil *Bucket does not limit. Safe for concurrent use.
type Bucket struct {
	clock clock.Clock
	mu    sync.Mutex
	rate  int64
	free  time.Duration // when, by Clock.Elapsed, what was granted so far is used up

	parts []*Bucket // of All; it then has no rate of its own
}

// NewBucket returns a limit of rate bytes per second; a rate of 0 does not limit.
func NewBucket(c clock.Clock, rate int64) *Bucket {
	return &Bucket{clock: c, rate: rate, free: c.Elapsed()}
}

// All returns a limit that keeps to others, which stay shared with whoever else has them.
func All(parts ...*Bucket) *Bucket { return &Bucket{parts: parts} }

// Step is how many bytes to read at a time: few enough under a low limit for progress to move several times a second.
func (b *Bucket) Step() int {
	const least, most = 16 << 10, 1 << 20
	if rate := b.Rate(); rate > 0 {
		return int(min(max(rate/4, least), most))
	}
	return most
}

// Rate returns the limit in bytes per second, 0 for none.
func (b *Bucket) Rate() int64 {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	rate := b.rate
	for _, p := range b.parts {
		if r := p.Rate(); r > 0 && (rate == 0 || r < rate) {
			rate = r
		}
	}
	return rate
}

// SetRate changes the limit for what is granted from now on.
func (b *Bucket) SetRate(rate int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rate = rate
}

// Wait blocks until n bytes may be used: those granted before have had their time. It returns the cause when ctx ends
// first; the bytes then count as used.
func (b *Bucket) Wait(ctx context.Context, n int) error {
	if b == nil {
		return nil
	}
	if b.clock == nil {
		for _, p := range b.parts {
			if err := p.Wait(ctx, n); err != nil {
				return err
			}
		}
		return nil
	}
	b.mu.Lock()
	now := b.clock.Elapsed()
	if b.rate <= 0 {
		b.free = now
		b.mu.Unlock()
		return nil
	}
	wait := b.free - now
	if wait < 0 {
		wait, b.free = 0, now
	}
	b.free += time.Duration(float64(n) / float64(b.rate) * float64(time.Second))
	b.mu.Unlock()
	if wait == 0 {
		return nil
	}
	if !loop.Sleep(ctx, b.clock, wait) {
		return context.Cause(ctx)
	}
	return nil
}
