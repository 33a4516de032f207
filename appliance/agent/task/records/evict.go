package records

import (
	"context"
	"math"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

const (
	// keptEvents is how many of the newest events Evict leaves, with their tasks. Other workers' copies of them may still be on
	// their way, and would bring a deleted task back as an unfinished one.
	keptEvents = 5000
	// evictScan is how many rows one read looks at.
	evictScan = 2000
	// evictRows and evictBytes bound a transaction of Evict, which has to keep up with ingest.
	evictRows  = 500
	evictBytes = 2 << 20
	// evictBlocks ends a transaction sooner, when it has that many blocks of packed events to write again.
	evictBlocks = 8
	// weighEvery is after how many rows a transaction checks what it has freed.
	weighEvery = 10
)

// Evicted is all that Evict has ever deleted from a database.
type Evicted struct {
	Tasks  int64     `json:"tasks"`
	Events int64     `json:"events"`
	Bytes  int64     `json:"bytes"`
	LastAt time.Time `json:"last_at"`
}

// evictable is a class of rows that may go before their retention ends.
type evictable interface {
	// scan looks at a stretch of rows after a number, oldest first. next is 0 at the end.
	scan(tx store.Reader, after int64) (found []int64, next int64, err error)
	// remove deletes a row that scan found, unless it has become needed since.
	remove(tx *store.Tx, no int64, gone *removal) error
}

// removal is what one transaction has deleted.
type removal struct {
	tasks, events int64
	highest       map[int64]int64 // position of an event, by project

	// The events of these tasks leave these blocks at the end, so that each block is written once.
	packedTasks, blocks map[int64]bool
}

func newRemoval() *removal {
	return &removal{highest: map[int64]int64{}, packedTasks: map[int64]bool{}, blocks: map[int64]bool{}}
}

func (r *removal) addEvents(projectNo, n, highest int64) {
	r.events += n
	r.highest[projectNo] = max(r.highest[projectNo], highest)
}

// evictionWalk goes through a class once. It searches on snapshots, so that only the deletes keep the writer.
type evictionWalk struct {
	class evictable
	found []int64
	after int64
	ended bool
}

func (w *evictionWalk) more() bool { return !w.ended || len(w.found) > 0 }

// fill reads the next stretch when the last one is used up.
func (w *evictionWalk) fill(ctx context.Context, st store.Lane) error {
	if len(w.found) > 0 {
		return nil
	}
	return st.View(ctx, func(tx store.Reader) (err error) {
		w.found, w.after, err = w.class.scan(tx, w.after)
		w.ended = w.after == 0
		return err
	})
}

// Evict deletes history until that has freed so many bytes of the database: successful tasks, then events without a task, then
// failed and revoked tasks; each oldest first, over all projects. A task and its events go in one transaction. It frees less
// when all that is left is recent, unfinished or needed by other work.
func (r *Service) Evict(ctx context.Context, bytes int64) (freed int64, err error) {
	last, err := store.Get(ctx, r.st, func(tx store.Reader) (int64, error) { return task.QuerySequence(tx, "events") })
	if err != nil {
		return 0, err
	}
	last -= keptEvents
	for _, class := range []evictable{finishedTasks{onlySuccessful: true, lastEvent: last}, loosePacked{last}, looseEvents{last},
		finishedTasks{lastEvent: last}} {
		for w := (evictionWalk{class: class}); w.more() && freed < bytes; {
			if err := w.fill(ctx, r.st); err != nil {
				return freed, err
			}
			if len(w.found) == 0 {
				continue
			}
			var done int
			var n int64
			if err := r.st.Update(ctx, "evict history", func(tx *store.Tx) (err error) {
				done, n, err = evictSlice(tx, class, w.found[:min(len(w.found), evictRows)], min(bytes-freed, evictBytes))
				return err
			}); err != nil {
				return freed, err
			}
			w.found, freed = w.found[done:], freed+n
		}
	}
	return freed, nil
}

// evictSlice removes the first of the rows until that has freed so many bytes.
func evictSlice(tx *store.Tx, class evictable, rows []int64, bytes int64) (done int, freed int64, err error) {
	before, err := unusedBytes(tx)
	if err != nil {
		return 0, 0, err
	}
	gone := newRemoval()
	for done < len(rows) && freed < bytes && len(gone.blocks) < evictBlocks {
		if err := class.remove(tx, rows[done], gone); err != nil {
			return 0, 0, err
		}
		if done++; done%weighEvery == 0 {
			unused, err := unusedBytes(tx)
			if err != nil {
				return 0, 0, err
			}
			freed = unused - before
		}
	}
	if err := gone.finish(tx); err != nil || gone.tasks+gone.events == 0 {
		return done, 0, err
	}
	unused, err := unusedBytes(tx)
	if err != nil {
		return 0, 0, err
	}
	return done, unused - before, addEvicted(tx, gone, unused-before)
}

// Evicted reads the totals, which are written with the deletes themselves.
func (r *Service) Evicted(ctx context.Context) (Evicted, error) {
	return store.Get(ctx, r.st, selectEvicted)
}

// PruneSuccessful returns one walk that deletes the successful tasks, with their events, that have not changed for so many
// days. With 0 days it deletes nothing.
func (r *Service) PruneSuccessful(days int) sliced.Slice[int] {
	cutoff := date.Cutoff(r.clock, time.Duration(days)*day)
	w := evictionWalk{class: finishedTasks{onlySuccessful: true, changedBefore: &cutoff, lastEvent: math.MaxInt64}}
	return func(ctx context.Context) (int, bool, error) {
		if days == 0 {
			return 0, false, nil
		}
		if err := w.fill(ctx, r.st); err != nil || len(w.found) == 0 {
			return 0, w.more(), err
		}
		rows := w.found[:min(len(w.found), pruneSlice)]
		var gone *removal
		if err := r.st.Update(ctx, "prune successful tasks", func(tx *store.Tx) error {
			gone = newRemoval()
			for i, no := range rows {
				if len(gone.blocks) >= evictBlocks {
					rows = rows[:i]
					break
				}
				if err := w.class.remove(tx, no, gone); err != nil {
					return err
				}
			}
			return gone.finish(tx)
		}); err != nil {
			return 0, false, err
		}
		w.found = w.found[len(rows):]
		return int(gone.tasks), w.more(), nil
	}
}
