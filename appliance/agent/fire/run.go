package fire

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// buffer is what is known in memory of the buffered fires, so that nothing is read while nothing can happen.
type buffer struct {
	kick    chan struct{} // holds one hint for Run
	isEmpty atomic.Bool   // Run has found no fire that waits, and none was added since
	isFull  atomic.Bool   // replay waits for an agent to end commands
}

func (b *buffer) hint() { wake.Hint(b.kick) }

// added tells of a fire that was buffered. Beside others it is no news: no agent could take it, and it expires last.
func (b *buffer) added() {
	if b.isEmpty.Swap(false) {
		b.hint()
	}
}

// ended tells that a schedule.fire command ended: there may be room for another.
func (b *buffer) ended() {
	if b.isFull.Load() {
		b.hint()
	}
}

// Run replays buffered fires as soon as an agent can take them and ends those whose buffer time runs out, until ctx ends.
// It is woken by agents that come online, by commands that end, and by new fires; besides, it looks at the interval while
// anything is buffered, and sleeps when nothing is. Failures go to Options.Trouble and are tried again. One runs at a time.
func (f *Fires) Run(ctx context.Context) {
	online := f.hub.Watch(agent.AgentsOnline{})
	defer online.Stop()
	rests := map[Group]*pass{}
	loop.Loop{Clock: f.opts.Clock, Hint: f.buffer.kick, OtherHint: online.C(), Pause: f.opts.ReplayInterval,
		Turn:    func(ctx context.Context, _ bool) (time.Time, error) { return f.turn(ctx, rests) },
		Trouble: func(err error) { f.opts.Trouble("replay fires", err) },
	}.Run(ctx)
}

// turn does what is to be done now and returns when to come again by time alone; the zero time when only an event can
// bring something. rests are the walks that go on from one turn to the next.
func (f *Fires) turn(ctx context.Context, rests map[Group]*pass) (next time.Time, err error) {
	if f.buffer.isEmpty.Swap(true) { // before the read, so that a fire which that misses asks for another turn
		return next, nil
	}
	now := f.opts.Clock.Now()
	expiry, err := f.replayAll(ctx, rests)
	if err == nil && expiry.IsZero() {
		return next, nil
	}
	f.buffer.isEmpty.Store(false)
	times := []time.Time{expiry, now.Add(f.opts.ReplayInterval)}
	if f.inComeback(now) {
		times = append(times, f.comebackEnd())
	}
	return slices.MinFunc(times, time.Time.Compare), err
}

// replayAll returns when the first of the fires that are left expires; the zero time if none is left.
func (f *Fires) replayAll(ctx context.Context, rests map[Group]*pass) (expiry time.Time, err error) {
	if _, err := f.Expired(ctx); err != nil {
		return expiry, err
	}
	groups, err := store.Get(ctx, f.st, pendingGroups)
	if err != nil || len(groups) == 0 {
		f.buffer.isFull.Store(false)
		return expiry, err
	}
	f.buffer.isFull.Store(true) // a command that ends from here on is news
	anyFull := false
	for _, g := range groups {
		from := rests[g]
		delete(rests, g)
		rest, full, err := f.replayGroup(ctx, g, from)
		if err != nil {
			return expiry, err
		}
		if anyFull = anyFull || full; rest != nil {
			rests[g] = rest
		}
	}
	f.buffer.isFull.Store(anyFull)
	return store.Get(ctx, f.st, pendingNextExpiry)
}
