package appliancetest

import (
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop/looptest"
	"signalbox/transport/session/sessiontest"
)

// WithFakeClock has the appliance, and the agents made by Mint, live by a clock that stands at the time until it is
// moved. Sockets still live by the system's.
func WithFakeClock(at time.Time) Option {
	return func(s *Server) {
		s.Clock = &FakeClock{Fake: clock.NewFake(at), server: s}
		s.loops = looptest.NewTracker(s.Clock.Fake)
	}
}

// WithClock has the appliance live by the clock. Unlike WithFakeClock, waits of the test do not move it.
func WithClock(c clock.Clock) Option {
	return func(s *Server) {
		s.loops = looptest.NewTracker(c)
		if jump, ok := c.(*Jump); ok {
			jump.server = s
		}
	}
}

// FakeClock is a server's clock that stands still.
type FakeClock struct {
	*clock.Fake
	server *Server
}

// Advance lets the server finish what it does at the old time, moves the clock, and returns when the loops that came due have
// finished their round. A test that holds up such a round on purpose calls Fake.Advance.
func (c *FakeClock) Advance(d time.Duration) {
	c.server.t.Helper()
	c.server.settle()
	c.Fake.Advance(d)
	c.server.settle()
}

// Step sets the date once the server has finished what it does at the old one.
func (c *FakeClock) Step(d time.Duration) {
	c.server.t.Helper()
	c.server.settle()
	c.Fake.Step(d)
}

func (s *Server) settle() {
	s.t.Helper()
	sessiontest.Settle(s.t, s.sessions.Load(), s.loops)
}

// Now is the appliance's time.
func (s *Server) Now() time.Time {
	if s.loops != nil {
		return s.loops.Now()
	}
	return time.Now().UTC()
}
