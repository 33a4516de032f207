package agentconn

import (
	"sync"
	"time"

	"signalbox/appliance/kit/loop"
)

// The socket of a frozen or cut-off process stays open for minutes, and most commands are sent once only. So a session gets
// commands only just after a sign of life, and is pinged for one if need be (agents B.5).
const (
	freshFor         = 250 * time.Millisecond // how long a frame or pong is such a sign
	probeWait        = time.Second            // how long a pinged session keeps its commands from the others
	silentHeartbeats = 3                      // missed in a row, they make a session silent without a ping
)

// life is what a session has last shown. Times are the clock's Elapsed. Safe for concurrent use.
type life struct {
	mu       sync.Mutex
	heardAt  time.Duration
	pingedAt time.Duration
	pinged   bool // and nothing was heard since
}

// heard notes a frame or a pong, and ends the wait of the commands that a ping has held back.
func (c *wsConn) heard() {
	c.life.mu.Lock()
	awaited := c.life.pinged
	c.life.heardAt, c.life.pinged = c.ws.Clock.Elapsed(), false
	c.life.mu.Unlock()
	if awaited {
		c.ws.feeds.reorder(c.peer.AgentNo)
	}
}

// OnPong is a sign of life.
func (c *wsConn) OnPong() { c.heard() }

// freshAt reports whether the session has shown life just before a moment, or since.
func (c *wsConn) freshAt(at time.Duration) bool {
	c.life.mu.Lock()
	defer c.life.mu.Unlock()
	return at-c.life.heardAt <= freshFor
}

// silent reports whether the session has left a ping unanswered or has missed its heartbeats.
func (c *wsConn) silent() bool {
	now := c.ws.Clock.Elapsed()
	c.life.mu.Lock()
	defer c.life.mu.Unlock()
	return c.life.pinged && now-c.life.pingedAt >= probeWait || now-c.life.heardAt > silentHeartbeats*c.ws.opts.Heartbeat
}

// probe pings the session unless a ping is out, and reports whether its answer is still worth waiting for. The feed looks
// again when the answer comes, and when the wait is over.
func (c *wsConn) probe() (awaited bool) {
	now := c.ws.Clock.Elapsed()
	c.life.mu.Lock()
	defer c.life.mu.Unlock()
	if !c.life.pinged {
		c.life.pinged, c.life.pingedAt = true, now
		c.session.Ping()
		go loop.Track(c.ws.Clock, "agent's pong", c.awaitPong)()
	}
	return now-c.life.pingedAt < probeWait
}

func (c *wsConn) awaitPong() {
	if loop.Sleep(c.session.Context(), c.ws.Clock, probeWait) && c.silent() {
		c.ws.feeds.reorder(c.peer.AgentNo)
	}
}
