package roomconn

import (
	"time"

	"signalbox/appliance/room/connection"
)

const (
	// tick is the grain of pings: sockets whose times fall within one are pinged together.
	tick = 50 * time.Millisecond
	// spread is how many ticks early a first ping may come, so that sockets opened together are not pinged together.
	spread = 4
)

// firstPing is when the next socket gets its first ping, by Clock.Elapsed.
func (v *Server) firstPing(now time.Duration) time.Duration {
	early := time.Duration((v.opened.Add(1)-1)%(spread+1)) * tick
	return now.Truncate(tick) + connection.BeatEvery - early
}

// startPings has the session's alarm send the pings (rooms C.3) and watch for a lapse.
func (k *socket) startPings() {
	now := k.srv.svc.Clock.Elapsed()
	k.nextPing = k.srv.firstPing(now)
	k.session.SetAlarm(k.nextPing-now, k.ring)
}

// ring does what is due, and returns the wait until the next ping or the lapse.
func (k *socket) ring() time.Duration {
	now := k.srv.svc.Clock.Elapsed()
	if late := now - k.nextPing; late >= 0 {
		k.nextPing += late.Truncate(connection.BeatEvery) + connection.BeatEvery // a server that stood still owes one ping, not a volley
		_ = k.session.Send(pingFrame)                                            // it goes before the pages that wait; a session that ends takes none
	}
	lapse := time.Duration(k.lapse.Load())
	if lapse <= now {
		k.session.Wake() // the pump finds out whether the connection has lapsed
		return k.nextPing - now
	}
	return min(k.nextPing, lapse) - now
}

// lapsesIn notes when the connection would lapse without another beat.
func (k *socket) lapsesIn(wait time.Duration) { k.lapse.Store(int64(k.srv.svc.Clock.Elapsed() + wait)) }
