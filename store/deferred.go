package store

import (
	"context"
	"time"
)

// maxDeferred bounds the deferred writes that wait, and with them the work that an Update can find ahead of itself.
const maxDeferred = 64

// Deferred is a write that waits for others to share its commit.
type Deferred struct {
	w *writer
	r *request
}

// Defer queues fn as Update does, but returns at once and lets it wait for up to delay. It keeps its place in the order of writes:
// any later Update runs it first, and does not wait for the delay. It must not be called inside a transaction.
func (db *DB) Defer(op string, delay time.Duration, fn func(*Tx) error) Deferred {
	return db.writer.enqueue(&request{op: op, fn: fn, delay: delay})
}

func (w *writer) enqueue(r *request) Deferred {
	r.done = make(chan error, 1)
	select {
	case w.queue <- r:
	case <-w.stopping:
		r.done <- w.closedError(r.op)
	}
	return Deferred{w, r}
}

// Wait returns what Update would have returned. Call it once.
func (d Deferred) Wait() error { return d.w.await(context.Background(), d.r, nil) }

// Flush commits the deferred and the lazy writes now. Each deferred one reports its own outcome.
func (db *DB) Flush() { _ = db.Update(context.Background(), "flush", func(*Tx) error { return nil }) }

// next returns the request to serve, or nil when the writer stops and nothing is left. It collects deferred writes until something
// makes them due. No transaction is open meanwhile, so other programs can take the write lock.
func (w *writer) next() *request {
	if len(w.due) == 0 {
		first := w.receive(nil)
		if first == nil || first.delay <= 0 {
			return first
		}
		w.collect(first)
	}
	return w.takeDue()
}

// collect fills w.due with the deferred writes from first on, and with the request that ends their wait.
func (w *writer) collect(first *request) {
	deadline := w.timers.Elapsed() + first.delay
	timer := w.timers.NewTimer(first.delay)
	defer timer.Stop()
	for r := first; r != nil; r = w.receive(timer.C()) {
		w.due = append(w.due, r)
		if r.delay <= 0 || len(w.due) == maxDeferred {
			return
		}
		own := w.timers.Elapsed() + r.delay
		if own < deadline {
			deadline = own
			timer.Reset(r.delay)
		}
	}
}

func (w *writer) takeDue() *request {
	r := w.due[0]
	w.due[0], w.due = nil, w.due[1:]
	return r
}
