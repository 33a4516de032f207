package disk

import (
	"context"
	"time"

	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/loop"
)

// A file system's clock moves in ticks. A file that is written again within the tick of its last change may keep its
// times, and its size, and so its key; only when the tick is over does a key name one content. Times in whole seconds
// hint at a file system that knows no finer ones. Times in the future, of a copied mtime or from before a clock was set
// back, tell no age; such a key may be trusted when it was seen unchanged over the longest tick of the process's own time.
const (
	tick       = 50 * time.Millisecond
	CoarseTick = 2 * time.Second
)

// Youth is how long after now a key must not be trusted yet; 0: it may be.
func Youth(k hashcache.Key, now time.Time) time.Duration {
	t := tick
	if k.CtimeNS%int64(time.Second) == 0 && k.MtimeNS%int64(time.Second) == 0 {
		t = CoarseTick
	}
	return max(0, time.Unix(0, max(k.CtimeNS, k.MtimeNS)).Add(t).Sub(now))
}

// WaitForAge lets the keys of the files become trustworthy, at most as long as the longest tick. After that much, stood is
// set: a key of the snapshot that is still the file's has stood for a tick, whatever its times say. The timer counts that,
// for it does not follow when the clock is set.
func WaitForAge(ctx context.Context, c clock.Clock, files int, key func(int) hashcache.Key) (stood bool, err error) {
	var wait time.Duration
	now := date.Machine(c).Now()
	for i := range files {
		wait = max(wait, Youth(key(i), now))
	}
	if wait == 0 {
		return false, nil
	}
	if !loop.Sleep(ctx, c, min(wait, CoarseTick)) {
		return false, context.Cause(ctx)
	}
	return wait >= CoarseTick, nil
}
