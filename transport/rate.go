package transport

import (
	"container/list"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
)

// Bounds of a rate bucket (agents I.1).
const (
	maxRateKeys   = 10_000
	maxRateKeyLen = 120
)

// RateBucket admits at most limit hits per key within any window that slides with time. Refused hits do not count. It
// is local to the process, safe for concurrent use, and bounded: at most limit times are kept per key,
// and beyond 10,000 keys with a hit in the window new keys are refused.
type RateBucket struct {
	name   string
	limit  int
	window time.Duration
	clock  clock.Clock

	mu   sync.Mutex
	keys map[string]*list.Element // of *hits
	used *list.List               // by newest hit, oldest first: those that have left the window are at the front
}

// hits are those of one key.
type hits struct {
	key    string
	times  []time.Duration // elapsed, oldest first
	newest time.Duration   // even if it was refunded
}

// NewRateBucket returns a bucket. name stands in the message of its refusals; a limit of zero or less admits everything.
func NewRateBucket(name string, limit int, window time.Duration, c clock.Clock) *RateBucket {
	return &RateBucket{name: name, limit: limit, window: window, clock: c,
		keys: map[string]*list.Element{}, used: list.New()}
}

// Allow counts a hit of the key (cut to 120 bytes) and returns nil, or returns the RateLimited error that says when to
// come back.
func (b *RateBucket) Allow(key string) error {
	if b.limit <= 0 {
		return nil
	}
	if len(key) > maxRateKeyLen {
		key = key[:maxRateKeyLen]
	}
	now := b.clock.Elapsed()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expire(now)
	e, known := b.keys[key]
	if !known {
		if len(b.keys) >= maxRateKeys {
			return b.refusal(b.window)
		}
		e = b.used.PushBack(&hits{key: key})
		b.keys[key] = e
	}
	h := e.Value.(*hits)
	for len(h.times) > 0 && now-h.times[0] >= b.window {
		h.times = h.times[1:]
	}
	if len(h.times) >= b.limit {
		return b.refusal(h.times[0] + b.window - now)
	}
	h.times, h.newest = append(h.times, now), now
	b.used.MoveToBack(e)
	return nil
}

// Refund takes back the key's newest hit, for a caller that has turned out to be no stranger.
func (b *RateBucket) Refund(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e, known := b.keys[key[:min(len(key), maxRateKeyLen)]]; known {
		h := e.Value.(*hits)
		h.times = h.times[:max(len(h.times)-1, 0)]
	}
}

// expire drops the keys whose newest hit has left the window. It runs under b.mu.
func (b *RateBucket) expire(now time.Duration) {
	for e := b.used.Front(); e != nil; e = b.used.Front() {
		h := e.Value.(*hits)
		if now-h.newest < b.window {
			return
		}
		b.used.Remove(e)
		delete(b.keys, h.key)
	}
}

// refusal is the error of a hit that may come back after wait, in whole seconds from 1 to the window.
func (b *RateBucket) refusal(wait time.Duration) error {
	seconds := min(max(ceilSeconds(wait), 1), max(ceilSeconds(b.window), 1))
	err := fault.New(fault.RateLimited, "too many requests; retry in %d seconds (%s)", seconds, b.name)
	err.Retry = time.Duration(seconds) * time.Second
	return err
}
