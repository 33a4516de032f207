package bridge

import (
	"context"
	"sync"
	"time"

	"signalbox/store"
)

const (
	// checkWait is how long a runner's poll waits for a check. A later poll takes up one that is slower.
	checkWait = 2 * time.Second
	// checkLasts is how long after its beginning a check counts, since its response may have been stalled too. It must outlast the
	// pause between a runner's polls.
	checkLasts = 15 * time.Second
	maxChecks  = 64
)

// checker has the checks of one call of Receive.
type checker struct {
	queue chan func()

	mu     sync.Mutex
	checks map[checkKey]*check
}

type checkKey struct{ agentNo, roomNo int64 }

// check asks the service for all that its channels have now.
type check struct {
	askedAt time.Duration // by the clock's Elapsed
	done    chan struct{}
}

func (c *check) isDone() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// openChecker serves the bridge's checks until stop is called.
func (c *connection) openChecker() (_ *checker, stop func()) {
	k := &checker{queue: make(chan func(), maxChecks), checks: map[checkKey]*check{}}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checkers[c.bridge.no] = k
	return k, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.checkers, c.bridge.no)
	}
}

// checkerOf returns nil while the bridge is not receiving.
func (s *Service) checkerOf(bridgeNo int64) *checker {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkers[bridgeNo]
}

// CaughtUp reports whether the room has all that its channel had when the agent's runner first asked. Each check starts one run.
// It is a hook of the timeline.
func (s *Service) CaughtUp(ctx context.Context, agentNo, roomNo int64) (bool, error) {
	p, err := store.Get(ctx, s.o.Store, func(tx store.Reader) (Pair, error) { return selectPairOfRoom(tx, roomNo) })
	paired, err := store.Found(err)
	if err != nil || !paired || p.Broken { // nothing more can come
		return err == nil, err
	}
	k := s.checkerOf(p.bridgeNo)
	if k == nil {
		return false, nil
	}
	key := checkKey{agentNo, roomNo}
	c := k.ask(key, s.o.Clock.Elapsed())
	if c == nil {
		return false, nil
	}
	timer := s.o.Clock.NewTimer(c.askedAt + checkWait - s.o.Clock.Elapsed())
	defer timer.Stop()
	select {
	case <-c.done:
	case <-timer.C():
	case <-ctx.Done():
	}
	return k.take(key, c), nil
}

// awaitsCheck reports whether a check of the bridge is unanswered, as on a link that has stalled.
func (s *Service) awaitsCheck(bridgeNo int64) bool {
	k := s.checkerOf(bridgeNo)
	if k == nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.checks {
		if !c.isDone() {
			return true
		}
	}
	return false
}

// ask returns the check that is under way or still counts, or else begins one. It returns nil if too many are waiting.
func (k *checker) ask(key checkKey, now time.Duration) *check {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.checks[key]; c != nil && (!c.isDone() || now-c.askedAt <= checkLasts) {
		return c
	}
	c := &check{askedAt: now, done: make(chan struct{})}
	select {
	case k.queue <- func() { close(c.done) }:
		k.checks[key] = c
		return c
	default:
		return nil
	}
}

// take uses up a check if it is done.
func (k *checker) take(key checkKey, c *check) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !c.isDone() {
		return false
	}
	delete(k.checks, key)
	return true
}
