package offsite

import (
	"errors"
	"sync"
	"time"

	"signalbox/transport/s3"
)

// briefOutage is how long a store or the line to it may be away without that needing a person.
const briefOutage = 3 * time.Minute

// failures follows the attempts at one kind of work that have failed in a row. Safe for concurrent use.
type failures struct {
	mu          sync.Mutex
	latest      error
	first, last time.Duration // by Clock.Elapsed
}

// note takes the outcome of an attempt.
func (f *failures) note(err error, now time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest == nil {
		f.first = now
	}
	f.latest, f.last = err, now
}

// lasting returns the latest failure once attempts have failed for longer than a brief outage, and nil until then.
func (f *failures) lasting() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last-f.first < briefOutage {
		return nil
	}
	return f.latest
}

// isRefusal reports whether the store has refused the latest attempt for a reason that will not pass.
func (f *failures) isRefusal() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return errors.Is(f.latest, s3.ErrDenied) || errors.Is(f.latest, s3.ErrQuota)
}
