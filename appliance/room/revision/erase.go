package revision

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	// requestPages is the largest table that a request wipes itself: 2 MiB.
	requestPages = 512
	// After a wipe the background rests restFactor times as long, so that changes gather and it takes about 5% of a processor.
	restFactor = 20
	maxRest    = 5 * time.Minute
	// maxLogPause is the longest wait between checks of a log that a reader holds.
	maxLogPause = 10 * time.Second
	// finishRows is how many erasures one transaction records as done.
	finishRows = 200
)

// contentTables hold texts, file names and the arguments of commands. None of these is in an index.
var contentTables = []string{"room_items", "room_media", "room_events", "room_proposals", "room_orders"}

// batch is the erasures whose content is out of the tables' pages, but may be in the log. After a restart they are wiped again.
type batch struct {
	through  int64 // the last erasure's number
	erasures []erasure
	mark     store.LogMark
	fileErr  error // of those that are left out, and so stay due
}

// Run finishes the erasures that requests and crashes have left, until ctx ends.
func (e *Editor) Run(ctx context.Context, c clock.Clock, trouble func(error)) {
	turn := func(ctx context.Context, _ bool) (time.Time, error) {
		began := c.Elapsed()
		waiting, err := e.Sweep(ctx)
		rested := c.Elapsed() + min(restFactor*(c.Elapsed()-began), maxRest)
		pauses := loop.Backoff{Initial: time.Second, Cap: maxLogPause}
		for n := 0; waiting && err == nil && loop.Sleep(ctx, c, pauses.Delay(n)); n++ {
			waiting, err = e.Sweep(ctx)
		}
		rest := rested - c.Elapsed()
		if rest > 0 {
			loop.Sleep(ctx, c, rest)
		}
		return time.Time{}, err
	}
	loop.Loop{Clock: c, Hint: e.due, Turn: turn, Trouble: trouble, Pause: maxLogPause, MaxPause: maxRest}.Run(ctx)
}

// Sweep erases all that is due in one batch, or continues the last one. It reports whether that still waits for a reader of the log.
func (e *Editor) Sweep(ctx context.Context) (waiting bool, err error) {
	e.erasing.Lock()
	defer e.erasing.Unlock()
	err = e.erase(ctx, math.MaxInt)
	if err != nil || e.wiped == nil {
		return false, err
	}
	// Litestream restarts the log only if it has seen a commit since it started.
	return true, e.db.Update(ctx, "room_erasure_waits", countWait)
}

// eraseIfQuick erases all that is due, unless the tables are large or another erasure is under way.
func (e *Editor) eraseIfQuick(ctx context.Context) (done bool, err error) {
	if !e.erasing.TryLock() {
		return false, nil
	}
	defer e.erasing.Unlock()
	if e.wiped != nil {
		return false, nil
	}
	err = e.erase(ctx, requestPages)
	if errors.Is(err, store.ErrTooManyPages) {
		return false, nil
	}
	return err == nil && e.wiped == nil, err
}

func (e *Editor) wakeBackground() { wake.Hint(e.due) }

func (e *Editor) erase(ctx context.Context, maxPages int) (err error) {
	if e.wiped == nil {
		e.wiped, err = e.wipe(ctx, maxPages)
	}
	b := e.wiped
	if b == nil {
		return err
	}
	done, err := e.db.ScrubLog(ctx, b.mark)
	if !done {
		return err
	}
	e.wiped = nil // also if finish fails, since the numbers of deleted rows are used again
	return errors.Join(b.fileErr, e.finish(ctx, b))
}

// wipe returns nil if nothing is due.
func (e *Editor) wipe(ctx context.Context, maxPages int) (*batch, error) {
	through, err := store.Get(ctx, e.db, selectLastErasure)
	if err != nil || through == 0 {
		return nil, err
	}
	b := batch{through: through}
	if err := e.db.Wipe(ctx, maxPages, contentTables...); err != nil {
		return nil, err
	}
	if b.mark, err = e.db.MarkLog(); err != nil {
		return nil, err
	}
	err = e.db.View(ctx, func(tx store.Reader) (err error) {
		b.erasures, err = selectErasures(tx, b.through)
		return err
	})
	if err != nil {
		return nil, err
	}
	b.erasures, b.fileErr = e.removeFiles(ctx, b.erasures)
	return &b, nil
}

// removeFiles returns the erasures without a file left. One that cannot be removed must not keep texts on the disk.
func (e *Editor) removeFiles(ctx context.Context, due []erasure) (removed []erasure, failed error) {
	for _, d := range due {
		if d.digest != nil {
			if err := e.media.Erase(ctx, [32]byte(d.digest)); err != nil {
				failed = errors.Join(failed, err)
				continue
			}
		}
		removed = append(removed, d)
	}
	return removed, failed
}

// finish records a batch as done, and has the background take what came due meanwhile.
func (e *Editor) finish(ctx context.Context, b *batch) error {
	for erasures := range slices.Chunk(b.erasures, finishRows) {
		err := e.db.Update(ctx, "room_erased", func(tx *store.Tx) error {
			for _, d := range erasures {
				if err := deleteErasure(tx, d.no); err != nil {
					return err
				}
				if err := e.log.Refresh(tx, d.itemNo); err != nil {
					return err
				}
			}
			last, err := selectLastErasure(tx)
			if last > b.through {
				tx.Hint(e.wakeBackground)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
