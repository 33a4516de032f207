package daemon

import (
	"context"
	"time"

	"signalbox/appliance/kit/loop"
)

// keeper is the one goroutine that works for a job, or for a side of a route: whatever it does next starts only after the last
// has stopped (archive 3.5). The daemon's lock guards it.
type keeper struct {
	again  bool               // take another turn before ending
	failed bool               // its last turn
	cancel context.CancelFunc // of its present turn and the pause after it
}

// turn is one round of a keeper, after so many in a row that failed. done: nothing is left to do.
type turn func(ctx context.Context, failures int) (done bool, pause time.Duration, err error)

// keep has the keeper of the key take at least one more turn, and starts it if there is none.
func keep[K comparable](d *Daemon, keepers map[K]*keeper, key K, take turn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ctx.Err() != nil {
		return
	}
	if k := keepers[key]; k != nil {
		k.again = true
		return
	}
	k := &keeper{cancel: func() {}}
	keepers[key] = k
	d.group.Go(func() {
		for failures, over := 0, false; !over; {
			ctx, cancel := context.WithCancel(d.ctx)
			d.mu.Lock()
			k.again, k.cancel = false, cancel
			d.mu.Unlock()
			done, pause, err := take(ctx, failures)
			d.mu.Lock()
			k.failed = err != nil
			if over = d.ctx.Err() != nil || done && !k.again; over {
				delete(keepers, key)
			}
			d.mu.Unlock()
			if !done && pause > 0 {
				loop.Sleep(ctx, d.o.Clock, pause)
			}
			if failures++; err == nil || ctx.Err() != nil {
				failures = 0
			}
			cancel()
		}
	})
}

// interrupt ends what the keeper of the key does. It does not wait: the keeper takes a new turn once it has stopped.
func interrupt[K comparable](d *Daemon, keepers map[K]*keeper, key K) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if k := keepers[key]; k != nil {
		k.again = true
		k.cancel()
	}
}
