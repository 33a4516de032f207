package store

import (
	"context"
	"fmt"
	"sync"
	"time"

	"signalbox/appliance/kit/fault"
)

// readPool hands out the read connections. Each serves one View at a time. The one that came back last goes out first: it
// has the statements and pages, and a reader that is never needed costs no memory.
type readPool struct {
	path  string
	slots chan struct{} // one for each of idle
	size  int
	stop  chan struct{}

	mu   sync.Mutex
	idle []*conn // nil is a connection that broke; its next user opens it again
}

func (p *readPool) put(c *conn) {
	p.mu.Lock()
	p.idle = append(p.idle, c)
	p.mu.Unlock()
	p.slots <- struct{}{}
}

func (p *readPool) inUse() bool { return len(p.slots) < p.size }

// pop is for who has taken a slot.
func (p *readPool) pop() *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return c
}

// openReaders has only the reader that goes out first parse the schema.
func openReaders(ctx context.Context, path string, n int) (*readPool, error) {
	p := &readPool{path: path, slots: make(chan struct{}, n), size: n, stop: make(chan struct{})}
	for range n {
		c, err := openLazyConn(ctx, path, roleReader)
		if err != nil {
			p.drain(len(p.slots))
			return nil, err
		}
		p.put(c)
	}
	_, _ = p.idle[n-1].int64("SELECT count(*) FROM meta") // what is wrong with the file is for the writer to say
	return p, nil
}

// close refuses new readers and waits for those at work.
func (p *readPool) close() {
	close(p.stop)
	p.drain(p.size)
}

func (p *readPool) drain(n int) {
	for range n {
		<-p.slots
		if c := p.pop(); c != nil {
			_ = c.close()
		}
	}
}

func (p *readPool) take(ctx context.Context) (*conn, error) {
	select {
	case <-p.stop:
		return nil, fault.Wrap(fault.Unavailable, fmt.Errorf("view: database closed"), "the server is stopping")
	default:
	}
	select {
	case <-p.slots:
		if c := p.pop(); c != nil {
			return c, nil
		}
		c, err := openLazyConn(ctx, p.path, roleReader)
		if err != nil {
			p.put(nil)
			return nil, err
		}
		return c, nil
	case <-ctx.Done():
		return nil, fault.Wrap(fault.Canceled, context.Cause(ctx), "the request was cancelled before it was read")
	case <-p.stop:
		return nil, fault.Wrap(fault.Unavailable, fmt.Errorf("view: database closed"), "the server is stopping")
	}
}

// View runs fn on a snapshot: it sees every commit before its first statement and none after. It waits for a free
// reader as long as ctx allows; inside, ctx is looked at before each statement and every few rows. A View must be
// short, one page of results: an open snapshot keeps the log from being emptied. fn must not keep tx, and must not
// call View again (it would hold two readers). A panic in fn passes to the caller, with the reader given back.
func (db *DB) View(ctx context.Context, fn func(Reader) error) error {
	c, err := db.readers.take(ctx)
	if err != nil {
		return err
	}
	start := time.Now()
	tx := &reader{c: c, ctx: ctx, now: db.readNow()}
	c.lazy.writes = db.writer.lazy.Load() // before the snapshot, so that each write is in one of the two
	begun := false
	defer func() {
		tx.end()
		c.lazy.writes = nil
		if begun {
			if _, err := c.exec(sqlRollback); err != nil {
				_ = c.close()
				c = nil
			}
		}
		db.readers.put(c)
		db.metrics.views.Observe(time.Since(start).Seconds())
		if db.viewed != nil {
			db.viewed()
		}
	}()
	if _, err := c.exec("BEGIN DEFERRED"); err != nil {
		return db.noticeFatal(fmt.Errorf("begin view: %w", mapError(err)))
	}
	begun = true
	return db.noticeFatal(fn(tx))
}

// readNow is the time of a snapshot, by the rule of write transactions.
func (db *DB) readNow() time.Time {
	return time.UnixMicro(steady(db.clock.Now(), db.writer.lastNow.Load())).UTC()
}

// noticeFatal stops writing when a reader found the file damaged.
func (db *DB) noticeFatal(err error) error {
	if err != nil && isFatal(err) {
		f := diagnose(db.path, err)
		db.writer.fail(f)
		if DiskFailed(f) {
			return f
		}
	}
	return err
}
