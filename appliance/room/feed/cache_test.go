package feed

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCacheForgetsWhatNobodyReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCache(DefaultCacheBytes)
		read, unread := &Body{itemNo: 1}, &Body{itemNo: 2}
		c.put(read)
		c.put(unread)
		time.Sleep(cacheAge)
		c.get(read.itemNo, read.channel)
		time.Sleep(time.Second)
		c.put(&Body{itemNo: 3})
		if c.get(read.itemNo, read.channel) != read {
			t.Error("a body that was read a second ago is gone")
		}
		if c.get(unread.itemNo, unread.channel) != nil || c.used != 2*read.size() {
			t.Errorf("an old body is kept: %d bytes in use", c.used)
		}
	})
}

func TestCacheRefusesWhatWasReadBeforeAnEdit(t *testing.T) {
	t.Parallel()
	c, old := newCache(DefaultCacheBytes), &Body{itemNo: 1}
	before := c.generation.Load()
	c.invalidate(old.itemNo)
	if c.putAsOf(before, old); c.get(old.itemNo, old.channel) != nil {
		t.Error("the old body is back")
	}
}
