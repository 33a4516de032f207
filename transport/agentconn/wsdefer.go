package agentconn

import (
	"slices"
	"time"

	"signalbox/transport/agentwire"
)

// Bounds of what one connection keeps deferred. The published agent stops sending at 256 unacknowledged batches.
const (
	maxDeferredFrames = 64
	maxDeferredBytes  = 1 << 20
)

// busyGroup is the size of a group from which its connection fills commits by itself. The group after it is not deferred: the next
// burst would be taken frame by frame, which costs more than letting it queue behind a commit.
const busyGroup = 32

// deferredFrames are those of a connection that the router has, and that are not answered yet.
type deferredFrames struct {
	frames, bytes int
	answered      chan struct{} // closed when the latest group is answered, and so all of them
}

// age is in real time, whatever the server's clock is: it measures the peer, and the store's timer runs in real time too.
func (c *wsConn) age() time.Duration { return time.Since(c.opened) }

func isEventBatch(f agentwire.Frame) bool { return f.Type == agentwire.TypeEventBatch }

// tryDefer hands the group over for a shared commit, if neither its sender nor its content is in a hurry.
func (c *wsConn) tryDefer(group []agentwire.Frame) bool {
	size := 0
	for i := range group {
		size += group[i].Size()
	}
	if !c.mayDefer(group, size) {
		return false
	}
	wait := c.ws.Router.Defer(c.peer, domainFrames(group), c.ws.opts.CommitDelay)
	if wait == nil {
		return false
	}
	answered := make(chan struct{})
	c.mu.Lock()
	before := c.deferred
	c.deferred = deferredFrames{before.frames + len(group), before.bytes + size, answered}
	c.mu.Unlock()
	go func() {
		defer close(answered)
		defer c.containPanic()
		if before.answered != nil {
			<-before.answered
		}
		c.answerAll(group, wait())
		c.mu.Lock()
		defer c.mu.Unlock()
		c.deferred.frames -= len(group)
		c.deferred.bytes -= size
	}()
	return true
}

func (c *wsConn) mayDefer(group []agentwire.Frame, size int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasBusy := c.busy
	c.busy = len(group) >= busyGroup
	if wasBusy || c.deferred.frames+len(group) > maxDeferredFrames || c.deferred.bytes+size > maxDeferredBytes {
		return false
	}
	if slices.ContainsFunc(group, isEventBatch) {
		return c.acks.allows(c.age())
	}
	return c.acks.isWarm(c.age()) // other frames get no acknowledgement to wait for
}

// flushDeferred has the deferred frames committed now, and returns when they are answered.
func (c *wsConn) flushDeferred() {
	c.mu.Lock()
	deferred := c.deferred
	c.mu.Unlock()
	if deferred.frames > 0 {
		c.ws.Router.Flush()
		<-deferred.answered
	}
}
