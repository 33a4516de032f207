package store

import (
	"errors"
	"testing"
)

func TestUpkeepWaitsInItsOwnQueue(t *testing.T) {
	t.Parallel()
	// The test plays the writer's goroutine.
	w := &writer{queue: make(chan *request), bg: make(chan *request)}
	w.pool.New = func() any { return &request{done: make(chan error, 1)} }
	w.suspect.Store(new(chan struct{}))
	db := &DB{writer: w}
	callers, maintenance := errors.New("the callers' queue"), errors.New("the maintenance queue")
	for lane, want := range map[Lane]error{db: callers, db.Upkeep(): maintenance} {
		go func() {
			select {
			case r := <-w.queue:
				r.done <- callers
			case r := <-w.bg:
				r.done <- maintenance
			}
		}()
		if got := lane.Update(t.Context(), "test", insert("a")); !errors.Is(got, want) {
			t.Errorf("%T went through %v, want %v", lane, got, want)
		}
	}
}
