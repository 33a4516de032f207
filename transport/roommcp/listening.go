package roommcp

import "time"

// listenGrace bridges the pause between two waits of a host.
const listenGrace = 10 * time.Second

// listen counts a wait or a stream as open until done is called.
func (c *session) listen() (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners++
	c.showListening()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.listeners--
		c.listensUntil = c.srv.opts.Clock.Elapsed() + listenGrace
	}
}

// showListening tells the registry whether the host is listening. The lock is held.
func (c *session) showListening() {
	if c.stream != nil {
		c.stream.SetListening(c.listeners > 0 || c.srv.opts.Clock.Elapsed() < c.listensUntil)
	}
}
