package roomconn

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/connection"
	"signalbox/transport/session/sessiontest"
	"signalbox/transport/sim/roomclient"
)

func TestSocketsOpenedTogetherAreNotPingedTogether(t *testing.T) {
	const sockets, now = 1000, time.Hour
	var v Server
	count := map[time.Duration]int{}
	for range sockets {
		count[v.firstPing(now)-now]++
	}
	for wait, n := range count {
		if n > sockets/(spread+1) {
			t.Errorf("%d of %d at one time", n, sockets)
		}
		if wait > connection.BeatEvery || wait < connection.BeatEvery-spread*tick {
			t.Errorf("a first ping after %v", wait)
		}
	}
}

func TestPingsGoOnWhenTheClockIsSetBack(t *testing.T) {
	r := newRig(t)
	s, _ := r.ws(r.agent("bot"), asks("c"))
	sessiontest.Settle(t, r.group, r.loops) // or the step may come just as the timer is set
	r.clock.Step(-time.Hour)
	r.advance(2 * time.Second)
	testkit.Eventually(r.t, "the first ping", func() bool { return s.Pings() == 1 })
}

// TestOnePingAfterAStall: a server that stood still owes one ping, not a volley.
func TestOnePingAfterAStall(t *testing.T) {
	r := newRig(t)
	s, _ := r.ws(r.agent("bot"), asks("c"))
	r.advance(10 * time.Minute)
	testkit.Eventually(r.t, "the first ping", func() bool { return s.Pings() == 1 && r.beats(s) == 1 })
	r.reg.Sweep()
	r.pass(2*time.Second, s)
	if n := s.Pings(); n != 2 {
		t.Errorf("%d pings", n)
	}
	if s.State() == nil || s.Transport != roomclient.WebSocket {
		t.Error("no state")
	}
}
