package ingest

import (
	"context"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
)

// maxDeferredEvents is the size from which a group is worth a commit of its own.
const maxDeferredEvents = 32

// Defer is Dispatch for routine frames, which may wait up to delay for a shared commit. It returns at once, with a function that
// waits for the outcomes. Call each such function once, in order, and before the peer's next Dispatch; another goroutine may do so.
//
// It returns nil, and has done nothing, if the frames need a Dispatch.
func (r *Router) Defer(p agent.Peer, frames []agent.Frame, delay time.Duration) (wait func() []agent.Outcome) {
	if !areRoutine(frames) || r.opts.Backlog.Pending() {
		return nil
	}
	dec := r.newDecoder(p, r.opts.Clock.Now())
	before := r.streams.get(dec.process)
	dec.newest = before
	g := &group{peer: p, receivedAt: dec.now}
	for i := range frames {
		g.frames = append(g.frames, r.prepare(dec, p, &frames[i]))
	}
	r.streams.set(dec.process, dec.newest) // the next frames are decoded before these are stored
	write := &groupWrite{r: r, g: g}
	deferred := r.laneOf(g).Defer("deferred frames", delay, write.apply)
	return func() []agent.Outcome {
		r.settle(context.Background(), g, write.finish(deferred.Wait()))
		if g.isRefusedForNow() {
			r.streams.rewind(dec.process, before)
		}
		out := make([]agent.Outcome, len(frames))
		for i := range out {
			out[i] = g.frames[i].out
			if g.revoked() {
				out[i] = g.revocation()
			}
		}
		return out
	}
}

// Flush commits the deferred frames of all peers now.
func (r *Router) Flush() { r.st.Flush() }

// areRoutine reports whether the frames are few, and say only that all goes well.
func areRoutine(frames []agent.Frame) bool {
	events := 0
	for i := range frames {
		f := &frames[i]
		if f.Type == task.FrameHeartbeat || f.Type == task.FrameAgentStatus {
			continue
		}
		events += countEvents(f)
		if f.Type != task.FrameEventBatch || events >= maxDeferredEvents {
			return false
		}
		for _, event := range f.Payload.Get("events").Each() {
			kind, _ := event.Get("kind").Str()
			if kind != task.KindSent && kind != task.KindReceived && kind != task.KindStarted && kind != task.KindSucceeded {
				return false
			}
		}
	}
	return true
}
