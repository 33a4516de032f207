package litestream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

const (
	// checkEvery is the pause between two checks, and the time that a commit has to arrive.
	checkEvery = time.Minute
	askEvery   = 5 * time.Second
	// inspectEvery is the pause between two listings of all levels, while the newest files are as expected.
	inspectEvery = 6 * time.Hour
)

var (
	// ErrShared says that a generation has transactions that did not come from this database.
	ErrShared = errors.New("another server has written to it")
	// ErrIncomplete says that a generation has lost files, which Litestream does not send again.
	ErrIncomplete = errors.New("files that a restore needs were deleted from it")

	errNotReading = errors.New("the database has commits that Litestream is not reading")
)

// Watch reports, until ctx ends, whether the database's commits arrive. That Litestream runs says nothing: it retries for ever.
func (r *Replica) Watch(ctx context.Context, c clock.Clock, database string, generation int, report func(problem error)) {
	w := &watcher{replica: r, clock: c, database: database, generation: generation}
	loop.Every(ctx, c, time.Second, checkEvery, func() {
		if err := w.check(ctx); ctx.Err() == nil {
			report(err)
		}
	})
}

type watcher struct {
	replica    *Replica
	clock      clock.Clock
	database   string
	generation int

	confirmed  txid          // was in the replica at the last check that passed
	inspectDue time.Duration // by Clock.Elapsed
}

// check waits for one fixed transaction, since a busy database is always ahead of its replica.
func (w *watcher) check(ctx context.Context) error {
	before := lastLocal(w.database)
	var want txid
	reading := w.await(ctx, func() bool {
		want = lastLocal(w.database)
		return want > before || endsTheLog(w.database, want)
	})
	if !reading {
		return cmp.Or(w.inspect(ctx, want), errNotReading) // the replica may show the cause
	}
	var suspect bool
	arrived := w.await(ctx, func() (arrived bool) {
		arrived, suspect = w.probe(ctx, want)
		return arrived
	})
	if !arrived || suspect || w.clock.Elapsed() >= w.inspectDue {
		if err := w.inspect(ctx, want); err != nil {
			return err
		}
	}
	w.confirmed = want
	return nil
}

func (w *watcher) await(ctx context.Context, done func() bool) bool {
	deadline := w.clock.Elapsed() + checkEvery
	for !done() {
		if w.clock.Elapsed() >= deadline || !loop.Sleep(ctx, w.clock, askEvery) {
			return false
		}
	}
	return true
}

// probe asks for single files. suspect says that the replica has lost one, or has one that is not this database's.
func (w *watcher) probe(ctx context.Context, want txid) (arrived, suspect bool) {
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	next := lastLocal(w.database) + 1
	has, err := w.replica.atLevel0(ctx, w.generation, slices.Compact([]txid{cmp.Or(w.confirmed, want), want, next}))
	if err != nil {
		return false, true // inspect words the error, if it lasts
	}
	lost := !has[w.confirmed] && hasLocal(w.database, w.confirmed)
	foreign := has[next] && lastLocal(w.database) < next
	return has[want], lost || foreign
}

func (w *watcher) inspect(ctx context.Context, want txid) error {
	err := w.compare(ctx, want)
	if errors.Is(err, ErrIncomplete) { // a compaction between the listings of two levels looks the same
		err = w.compare(ctx, want)
	}
	w.inspectDue = 0
	if err == nil {
		w.inspectDue = w.clock.Elapsed() + inspectEvery
	}
	return err
}

func (w *watcher) compare(ctx context.Context, want txid) error {
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	g, err := w.replica.inspect(ctx, w.generation)
	local := lastLocal(w.database) // read second, so that it includes all that this Litestream has sent
	wasWritten := w.confirmed > 0 || local > 0 && !hasLocal(w.database, 1)
	switch {
	case ctx.Err() != nil:
		return errors.New("it does not answer")
	case err != nil:
		return err
	case g.At.IsZero() && !wasWritten:
		return errors.New("it is still empty")
	case local > 0 && g.transaction > local:
		return ErrShared
	case !g.whole || g.transaction < w.confirmed:
		return ErrIncomplete
	case g.transaction < want:
		return fmt.Errorf("it is behind, and was last written on %s", g.At.UTC().Format("2006-01-02 15:04 UTC"))
	}
	return nil
}
