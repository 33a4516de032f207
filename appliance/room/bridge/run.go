package bridge

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

// doubtLasts is how long after a restore a notification or a client's request may repeat one that the channel has.
const doubtLasts = time.Hour

var pauses = loop.Backoff{Initial: time.Second, Cap: 30 * time.Second}

// Start must be called before anything is posted. It notices a restore, and encrypts tokens with the current master secret.
func (s *Service) Start(ctx context.Context, epoch string) error {
	return s.o.Store.Update(ctx, "start bridges", func(tx *store.Tx) error {
		all, err := selectBridges(tx)
		if err != nil {
			return err
		}
		for _, b := range all {
			if err := s.markBehind(tx, b, true); err != nil {
				return err
			}
			c, current, err := s.unseal(b)
			if err != nil || current { // its connection reports the error
				continue
			}
			s.seal(&b, c)
			if err := updateBridge(tx, b); err != nil {
				return err
			}
		}
		restored, err := swapEpoch(tx, epoch)
		if err != nil || !restored {
			return err
		}
		return markAllInDoubt(tx, tx.Now().Add(doubtLasts))
	})
}

func (s *Service) markBehind(tx *store.Tx, b Bridge, behind bool) error {
	if err := setBehind(tx, b, behind); err != nil {
		return err
	}
	return s.reportBehind(tx, b)
}

// reportBehind passes on what is stored, since an outdated connection cannot change that.
func (s *Service) reportBehind(tx *store.Tx, b Bridge) error {
	behind, err := isBehind(tx, b.no)
	if err == nil {
		s.o.Timeline.SetBridgeBehind(tx, b.ID, behind)
	}
	return err
}

// Replaced records that another server may bridge in place of this one. Should this one take over again, that is like a restore.
func (s *Service) Replaced(ctx context.Context) error {
	return s.o.Store.Update(ctx, "stop bridges", func(tx *store.Tx) error { return markAllInDoubt(tx, tx.Now().Add(doubtLasts)) })
}

// Run keeps each bridge connected until ctx ends.
func (s *Service) Run(ctx context.Context) {
	changed := s.o.Hub.Watch(room.BridgesKey{})
	defer changed.Stop()
	s.setRunning(true)
	defer s.setRunning(false)
	open := map[int64]*connection{}
	loop.Loop{Clock: s.o.Clock, Hint: changed.C(), Trouble: s.o.Trouble, Pause: pauses.Initial, MaxPause: pauses.Cap,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) { return time.Time{}, s.reconcile(ctx, open) }}.Run(ctx)
	for _, c := range open {
		c.close()
	}
}

func (s *Service) setRunning(running bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = running
}

func (s *Service) reconcile(ctx context.Context, open map[int64]*connection) error {
	all, err := store.Get(ctx, s.o.Store, selectBridges)
	if err != nil {
		return err
	}
	for no, c := range open {
		b, err := find(all, c.bridge.ID)
		if err != nil || b.revision != c.bridge.revision {
			c.close()
			c.sayFarewell(ctx, b)
			delete(open, no)
		}
	}
	for _, b := range all {
		b.Pairs = slices.DeleteFunc(b.Pairs, func(p Pair) bool { return p.Broken })
		if open[b.no] == nil && b.Enabled && len(b.Pairs) > 0 {
			open[b.no] = s.connect(ctx, b)
		}
	}
	return nil
}

// connection runs one revision of a bridge.
type connection struct {
	*Service
	bridge  Bridge
	title   string
	service chat.Service
	cancel  context.CancelFunc
	work    sync.WaitGroup
	// startSending waits for the first attempt to catch up, which may find that a channel must get nothing more.
	startSending func()

	storing          sync.Mutex
	downloadsFailing bool // the last download of this batch failed
}

func (s *Service) connect(ctx context.Context, b Bridge) *connection {
	c := &connection{Service: s, bridge: b, title: s.o.Adapters[b.Kind].Title}
	ctx, c.cancel = context.WithCancel(ctx)
	c.startSending = sync.OnceFunc(func() {
		for _, p := range b.Pairs {
			c.work.Go(func() { c.sendAll(ctx, p) })
		}
		c.work.Go(func() { c.refreshAll(ctx) })
	})
	c.work.Go(func() { c.receiveAll(ctx) })
	return c
}

func (c *connection) close() {
	c.cancel()
	c.work.Wait()
}

func (c *connection) receiveAll(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		connected, err := c.receive(ctx)
		c.setConnected(0)
		if connected {
			n = 0
		}
		if err != nil && ctx.Err() == nil {
			_ = c.update(ctx, func(tx *store.Tx) error { // the next attempt repeats it
				return errors.Join(c.markBehind(tx, c.bridge, true), setBridgeError(tx, c.bridge, describe(err)))
			})
		}
		loop.Sleep(ctx, c.o.Clock, max(pauses.Delay(n), retryAfter(err)))
	}
}

func (c *connection) receive(ctx context.Context) (connected bool, err error) {
	if c.service == nil {
		service, err := c.open(c.bridge)
		if err != nil {
			return false, err
		}
		c.service = service
	}
	defer c.startSending()
	var subscriptions []chat.Subscription
	err = c.o.Store.View(ctx, func(tx store.Reader) error {
		return c.eachPair(tx, func(p Pair) error {
			subscriptions = append(subscriptions, chat.Subscription{ChannelID: p.Channel.ID, Cursor: p.Channel.Cursor})
			return nil
		})
	})
	if err != nil || len(subscriptions) == 0 {
		return false, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	checker, closeChecker := c.openChecker()
	defer closeChecker()
	var caughtUp atomic.Bool
	err = c.service.Receive(ctx, subscriptions, inbox{c, checker, sync.OnceFunc(func() {
		if err := c.update(ctx, c.caughtUp); err != nil {
			cancel()
			return
		}
		caughtUp.Store(true)
		c.setConnected(c.bridge.revision)
		c.startSending()
	})})
	return caughtUp.Load(), err
}

func (c *connection) eachPair(tx store.Reader, do func(Pair) error) error {
	for _, known := range c.bridge.Pairs {
		p, err := selectCurrentPair(tx, c.bridge, known.Channel.ID)
		if err == nil {
			err = do(p)
		}
		if store.NoRowIsZero(err) != nil {
			return err
		}
	}
	return nil
}

func (c *connection) setConnected(revision int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.connected[c.bridge.no] = revision
}

// update also reports the error, since a database that fails cannot store it.
func (c *connection) update(ctx context.Context, fn func(*store.Tx) error) error {
	err := c.o.Store.Update(ctx, "bridge", fn)
	if err != nil && ctx.Err() == nil {
		c.o.Trouble(err)
	}
	return err
}

func (c *connection) count(tx *store.Tx, outcome string) {
	tx.AfterCommit(func() { c.o.Count(c.bridge.Kind, outcome) })
}

// retryAfter is 0 unless the error is a rate limit.
func retryAfter(err error) time.Duration {
	limit, ok := errors.AsType[*chat.RateLimitError](err)
	if !ok {
		return 0
	}
	return max(limit.RetryAfter, time.Millisecond)
}
