package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/wake"
)

// lookEvery is how often the checkpointer looks at the log at most. It looks only after a commit, because on a quiet server waking up
// costs more than the work.
const lookEvery = 100 * time.Millisecond

// frameBytes is a page in the log, with its header.
const frameBytes = pageBytes + frameHeaderBytes

// The longest pauses while a reader pins the log, which Litestream does for as long as it runs.
const (
	maxPassivePause  = 5 * time.Second
	maxTruncatePause = 5 * time.Minute
)

// backoff holds off a kind of checkpoint that was in vain, twice as long each time.
type backoff struct {
	clock       clock.Clock
	first, most time.Duration

	pause time.Duration
	timer clock.Timer // nil unless it holds off
}

// after takes the outcome of a checkpoint.
func (b *backoff) after(inVain bool) {
	b.release()
	if !inVain {
		b.pause = 0
		return
	}
	b.pause = min(max(2*b.pause, b.first), b.most)
	b.timer = b.clock.NewTimer(b.pause)
}

// ended fires at the end of the pause. Whoever receives from it calls release.
func (b *backoff) ended() <-chan time.Time {
	if b.timer == nil {
		return nil
	}
	return b.timer.C()
}

func (b *backoff) release() {
	if b.timer != nil {
		b.timer.Stop()
		b.timer = nil
	}
}

// allows reports whether there is no pause, or it is over.
func (b *backoff) allows() bool {
	select {
	case <-b.ended():
		b.release()
	default:
	}
	return b.timer == nil
}

// checkpointer keeps the write-ahead log small, on a connection of its own. While commits happen it copies the log
// into the database beside the writer (PASSIVE: waits for nobody, keeps nobody waiting) as soon as it passes a size,
// so that the checkpoint inside a COMMIT, the net below, finds little to do. When it has been quiet it empties the
// file (TRUNCATE).
type checkpointer struct {
	conn    *conn
	wal     string
	limits  Limits
	clock   clock.Clock
	log     zerolog.Logger
	metrics *metrics
	commits *atomic.Int64
	resets  *atomic.Int64
	stamped *atomic.Bool // see writer.stampSynced
	hook    func(mode, result string)

	passive, truncate backoff

	partial  bool         // the last checkpoint had somebody in its way
	copied   int64        // how far into the log it came
	uncopied atomic.Int64 // bytes of log that it left
	asleep   atomic.Bool
	wake     chan struct{}
	requests chan chan error
	stopping chan struct{}
	done     chan struct{}
}

func newCheckpointer(ctx context.Context, o Options, w *writer, m *metrics) (*checkpointer, error) {
	c, err := openConn(ctx, o.Path, roleCheckpoint)
	if err != nil {
		return nil, err
	}
	p := &checkpointer{
		conn: c, wal: o.Path + "-wal", limits: o.Limits, clock: o.Upkeep, log: o.Log, metrics: m, commits: &w.commits, hook: o.Hooks.Checkpointed,
		wake: make(chan struct{}, 1), requests: make(chan chan error), stopping: make(chan struct{}), done: make(chan struct{}),
	}
	p.passive = backoff{clock: o.Upkeep, first: 2 * lookEvery, most: maxPassivePause}
	p.truncate = backoff{clock: o.Upkeep, first: o.Limits.IdleAfter, most: maxTruncatePause}
	w.onCommit, p.resets, p.stamped = p.notify, &w.resets, &w.stampSynced
	return p, nil
}

// notify tells that a commit happened. It costs one load while the checkpointer is awake.
func (p *checkpointer) notify() {
	if p.asleep.Load() {
		wake.Hint(p.wake)
	}
}

func (p *checkpointer) stop() {
	close(p.stopping)
	<-p.done
}

func (p *checkpointer) run() {
	defer close(p.done)
	defer p.passive.release()
	defer p.truncate.release()
	seen := int64(-1) // the log of the last run may still be there: look once
	for {
		if seen == p.commits.Load() {
			p.asleep.Store(true)
			if seen == p.commits.Load() && !p.sleep() {
				return
			}
			p.asleep.Store(false)
		}
		if !p.watch() {
			return
		}
		seen = p.commits.Load()
		if p.truncate.allows() {
			_ = p.empty()
		}
	}
}

// sleep waits for a commit, or for the next try at a log that a reader kept from being emptied. It returns false when the
// store closes.
func (p *checkpointer) sleep() bool {
	for {
		select {
		case <-p.wake:
			return true
		case <-p.truncate.ended():
			p.truncate.release()
			return true
		case reply := <-p.requests:
			reply <- p.empty()
		case <-p.stopping:
			return false
		}
	}
}

// watch looks at the log while commits happen and returns true once it was quiet for IdleAfter, false when the store
// closes.
func (p *checkpointer) watch() bool {
	timer := p.clock.NewTimer(p.limits.IdleAfter)
	defer timer.Stop()
	for {
		seen, lookedAt := p.commits.Load(), p.clock.Elapsed()
		p.look()
		timer.Reset(p.limits.IdleAfter)
		p.asleep.Store(true)
		isOpen := seen != p.commits.Load() || p.wait(timer.C(), p.wake)
		p.asleep.Store(false)
		if !isOpen || seen == p.commits.Load() && p.clock.Elapsed()-lookedAt >= p.limits.IdleAfter {
			return isOpen
		}
		if rest := lookedAt + lookEvery - p.clock.Elapsed(); rest > 0 {
			if timer.Reset(rest); !p.wait(timer.C(), nil) {
				return false
			}
		}
	}
}

// look copies the log if it has filled.
func (p *checkpointer) look() {
	if p.size() >= p.limits.CheckpointBytes && p.passive.allows() && p.filled() {
		before := p.copied
		_ = p.checkpoint("PASSIVE")
		// Short readers leave many checkpoints partial, but let each come further than the last.
		p.passive.after(p.partial && p.copied == before)
	}
}

// wait serves requests until one of the channels fires. It returns false when the store closes.
func (p *checkpointer) wait(timer <-chan time.Time, commit <-chan struct{}) bool {
	for {
		select {
		case <-timer:
			return true
		case <-commit:
			return true
		case reply := <-p.requests:
			reply <- p.empty()
		case <-p.stopping:
			return false
		}
	}
}

// filled reports whether the log has passed its size. The file cannot tell, for it keeps its length when the log starts over. A
// checkpoint before its time costs two syncs, and the next commit a third, for the log's new header.
func (p *checkpointer) filled() bool {
	logged, err := p.conn.liveFrames()
	return err != nil || logged*frameBytes >= p.limits.CheckpointBytes // trouble is the checkpoint's to report
}

// size is the length of the log file, 0 when there is none.
func (p *checkpointer) size() int64 {
	i, err := os.Stat(p.wal)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			p.log.Warn().Err(err).Msg("look at the log")
		}
		return 0
	}
	p.metrics.wal.Set(float64(i.Size()))
	return i.Size()
}

// empty copies the log and truncates it.
func (p *checkpointer) empty() error {
	p.partial = false
	defer func() { p.truncate.after(p.partial) }()
	if p.size() == 0 {
		return nil
	}
	// Copy first without keeping the writer out, so that the part that does is short.
	if err := p.checkpoint("PASSIVE"); err != nil {
		return err
	}
	return p.checkpoint("TRUNCATE")
}

// checkpoint runs one checkpoint of the mode. Readers or the writer in the way leave it partial, which is no error.
func (p *checkpointer) checkpoint(mode string) error {
	if mode == "TRUNCATE" {
		p.resets.Add(1)
		defer p.resets.Add(1)
	}
	var busy, logged, copied int64
	// The database must be on the disk before the log is written over. role.pragmas says why that is set only here.
	err := p.conn.script("PRAGMA synchronous = FULL")
	if err == nil {
		err = p.conn.sc.QueryRowContext(background, "PRAGMA wal_checkpoint("+mode+")").Scan(&busy, &logged, &copied)
	}
	p.stamped.Store(false)
	result := "complete"
	switch {
	case err != nil && sqliteCode(err)&codePrimaryMask == codeBusy:
		result, err = "partial", nil
	case err != nil:
		result = "failed"
		err = mapError(err)
		p.log.Warn().Err(err).Str("mode", mode).Msg("checkpoint failed")
	case busy != 0 || copied < logged:
		result = "partial"
	}
	p.partial, p.copied = result == "partial", copied
	p.uncopied.Store((logged - copied) * frameBytes)
	p.size() // for the gauge
	p.metrics.checkpoints.WithLabelValues(mode, result).Inc()
	if p.hook != nil {
		p.hook(mode, result)
	}
	return err
}

// Checkpoint copies the log into the database file and empties it as far as readers allow. It keeps writers out only
// for the last, short part.
func (db *DB) Checkpoint(ctx context.Context) error {
	reply := make(chan error, 1)
	select {
	case db.check.requests <- reply:
	case <-ctx.Done():
		return canceled("checkpoint", context.Cause(ctx))
	case <-db.check.done:
		return db.writer.closedError("checkpoint")
	}
	if err := <-reply; err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	return nil
}
