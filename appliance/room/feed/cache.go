package feed

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/room"
)

// cacheAge is how long a body stays unused. Without it a quiet server would fill the cache over days with what nobody reads again.
const cacheAge = 2 * time.Minute

// cache keeps encoded bodies by item, least recently used out first, within a number of bytes and cacheAge. Only bodies of
// committed items may be put in: the number of an item that was rolled back is given to another.
type cache struct {
	mu    sync.Mutex
	limit int64
	used  int64
	order *list.List // of *cached, newest in front
	items map[int64]*list.Element

	generation atomic.Int64 // counts invalidations; written under mu
}

type cached struct {
	*Body
	usedAt time.Time
}

func newCache(limit int64) *cache {
	return &cache{limit: limit, order: list.New(), items: map[int64]*list.Element{}}
}

// get returns the body of an item as it is for a room of that channel type, nil for none.
func (c *cache) get(itemNo int64, channel room.ChannelType) *Body {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.items[itemNo]
	if e == nil || e.Value.(*cached).channel != channel {
		return nil
	}
	c.order.MoveToFront(e)
	found := e.Value.(*cached)
	found.usedAt = time.Now()
	return found.Body
}

// invalidate drops the body of an item that has changed.
func (c *cache) invalidate(itemNo int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generation.Add(1)
	if e := c.items[itemNo]; e != nil {
		c.remove(e)
	}
}

// put is for the writer, whose bodies are current.
func (c *cache) put(b *Body) { c.putAsOf(c.generation.Load(), b) }

// putAsOf takes the generation from before the snapshot that the body was read in. After an invalidation it may be outdated.
func (c *cache) putAsOf(generation int64, b *Body) {
	if b.size() > c.limit/8 {
		return // one giant must not push out everything else
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if generation != c.generation.Load() {
		return
	}
	if e := c.items[b.itemNo]; e != nil {
		c.remove(e)
	}
	now := time.Now()
	c.used += b.size()
	c.items[b.itemNo] = c.order.PushFront(&cached{b, now})
	for c.used > c.limit || now.Sub(c.order.Back().Value.(*cached).usedAt) > cacheAge {
		c.remove(c.order.Back())
	}
}

func (c *cache) remove(e *list.Element) {
	old := c.order.Remove(e).(*cached)
	delete(c.items, old.itemNo)
	c.used -= old.size()
}
