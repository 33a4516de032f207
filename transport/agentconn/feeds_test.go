package agentconn

import (
	"sync"
	"sync/atomic"
	"testing"

	"signalbox/appliance/agent/command"
	"signalbox/transport/agentwire"
	"signalbox/transport/session/sessiontest"
	"signalbox/transport/sim/agentclient"
)

// An agent may be back before the feed of its last session has ended. Nothing wakes that feed any more, so a command that was
// claimed for a session parked by it would never be sent.
func TestOldFeedParksNoNewSession(t *testing.T) {
	o := newOneAgent(now)
	var claims atomic.Int32
	looked, held := make(chan struct{}, 16), make(chan struct{})
	o.claiming = func(command.ClaimRequest) {
		first := claims.Add(1) == 1
		looked <- struct{}{}
		if first {
			<-held
		}
	}
	cfg := o.serve(t)
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	served := func() *agentclient.WS {
		ws := o.connect(t, cfg)
		if err := ws.SendJSON(agentwire.TypeEventBatch, "ev_1", `{"events":[]}`); err != nil {
			t.Fatal(err)
		}
		<-looked
		return ws
	}
	leave := func(ws *agentclient.WS) {
		_ = ws.Abort()
		<-o.offline
		sessiontest.AwaitClosed(t, o.group, sessiontest.From(ws.Conn().LocalAddr()))
	}
	// The lock orders each wait with the looks that leaving starts: the race detector does not see through a closed socket.
	settle := func() {
		o.ws.feeds.wg.Wait()
		o.ws.feeds.mu.Lock()
		defer o.ws.feeds.mu.Unlock()
	}
	leave(served())
	back := served()
	release()
	settle()
	leave(back)
	settle()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.parked != 0 {
		t.Errorf("%d sessions are parked after all have left", o.parked)
	}
}

// Agents B.5: once a newer session has had a frame acknowledged, no look that began before may claim for an older one.
func TestNewerSessionOutranksALookUnderWay(t *testing.T) {
	o := newOneAgent(now)
	requests, held := make(chan command.ClaimRequest, 16), make(chan struct{})
	o.claiming = func(r command.ClaimRequest) {
		requests <- r
		<-held
	}
	cfg := o.serve(t)
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	prove := func(worker string) {
		cfg.WorkerID = worker
		ws := o.connect(t, cfg)
		if err := ws.SendJSON(agentwire.TypeEventBatch, "ev_1", `{"events":[]}`); err != nil {
			t.Fatal(err)
		}
		ack, err := ws.Receive()
		if err != nil {
			t.Fatal(err)
		}
		ack.Release()
	}
	prove("older")
	first := <-requests
	if first.Outranked() {
		t.Error("the only session is outranked")
	}
	prove("newer")
	if !first.Outranked() {
		t.Error("the older session may still claim")
	}
	release()
	if next := <-requests; next.Outranked() {
		t.Error("the newer session is outranked")
	}
}
