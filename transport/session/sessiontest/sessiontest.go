// Package sessiontest lets a test wait for the server's end of a WebSocket, which is still at work when the client has got
// the response to its handshake or has closed the socket.
package sessiontest

import (
	"context"
	"net"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/loop/looptest"
	"signalbox/transport/session"
)

// Match selects sessions.
type Match func(*session.Session) bool

// From matches the session of the client's socket that has this local address.
func From(client net.Addr) Match {
	return func(s *session.Session) bool { return s.RemoteAddr().String() == client.String() }
}

// Of matches the sessions of an agent or a daemon, by its ID.
func Of(principal string) Match {
	return func(s *session.Session) bool { return s.Principal() == principal && !isRelay(s) }
}

// A relay's handler waits for the other daemon, for as long as that takes.
func isRelay(s *session.Session) bool { return s.Kind() == "archive_relay" }

// AwaitHandled returns when the sessions have finished the handshake or the message that they are handling.
func AwaitHandled(t testing.TB, g *session.Group, match Match) {
	t.Helper()
	for _, s := range g.Sessions() {
		if match(s) && !testkit.Within(testkit.Timeout, func() bool { return !s.Busy() }) {
			t.Errorf("the %s session of %s is still busy after %v", s.Kind(), s.Principal(), testkit.Timeout)
		}
	}
}

// AwaitClosed returns when the sessions have ended and their clean-up is done.
func AwaitClosed(t testing.TB, g *session.Group, match Match) {
	t.Helper()
	testkit.Eventually(t, "the server ends the session", func() bool { return !slices.ContainsFunc(g.Sessions(), match) })
}

// Settle returns when sessions and background work have finished what they are doing. It may be called from any goroutine.
// In a test that has failed it returns at once, so that stuck work costs one timeout, not one for each step of the clock.
func Settle(t testing.TB, g *session.Group, loops *looptest.Tracker) {
	t.Helper()
	if t.Failed() {
		return
	}
	AwaitHandled(t, g, func(s *session.Session) bool { return !isRelay(s) })
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
	defer cancel()
	if err := loops.Settle(ctx); err != nil {
		t.Errorf("after %v: %v", testkit.Timeout, err)
	}
}
