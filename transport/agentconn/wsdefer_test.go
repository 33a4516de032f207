package agentconn

import (
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// Defer keeps event batches until the first Flush.
func (o *oneAgent) Defer(_ agent.Peer, frames []agent.Frame, _ time.Duration) func() []agent.Outcome {
	if frames[0].Type != string(agentwire.TypeEventBatch) {
		return nil
	}
	o.deferred.Add(int64(len(frames)))
	return func() []agent.Outcome {
		<-o.flushed
		o.deferred.Add(-int64(len(frames)))
		return durable(frames)
	}
}

func (o *oneAgent) Flush() { o.flushOnce.Do(func() { close(o.flushed) }) }

// withDeferred connects, sends batches, and waits until they are deferred.
func withDeferred(t *testing.T, batches uint64) (*oneAgent, *agentclient.WS) {
	o := newOneAgent(func(int) time.Time { return start })
	o.commitDelay, o.flushed = time.Nanosecond, make(chan struct{})
	ws := testkit.Must(agentclient.OpenWS(t.Context(), o.serve(t)))
	t.Cleanup(func() { _ = ws.Abort() })
	testkit.NoError(t, ws.SendRaw(new(agentclient.Config).HelloFrame()), ws.AwaitAck())
	ws.Deadline(time.Now().Add(time.Minute))
	for n := range batches {
		testkit.NoError(t, ws.SendJSON(agentwire.TypeEventBatch, agentclient.BatchID(n), `{"events":[]}`))
	}
	testkit.Eventually(t, "all are deferred", func() bool { return o.deferred.Load() == int64(batches) })
	return o, ws
}

func TestDeferredFramesAreFlushedAndAcknowledgedInOrder(t *testing.T) {
	for next, batches := range map[agentwire.Type]uint64{agentwire.TypeCommandAck: 5, agentwire.TypeEventBatch: maxDeferredFrames} {
		_, ws := withDeferred(t, batches)
		testkit.NoError(t, ws.SendJSON(next, "next", `{}`))
		for n := range batches {
			f := testkit.Must(ws.Receive())
			id := agentclient.ReadAck(&f).ID
			if id != agentclient.BatchID(n) {
				t.Fatalf("before a %s, acknowledgement %d is for %s", next, n, id)
			}
		}
	}
}

func TestDeferredFramesAreStoredBeforeTheWorkerGoesOffline(t *testing.T) {
	o, ws := withDeferred(t, 3)
	testkit.NoError(t, ws.Abort())
	<-o.offline
	if o.deferred.Load() != 0 {
		t.Error("frames are still deferred")
	}
}
