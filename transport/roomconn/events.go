package roomconn

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
	"signalbox/transport/session"
)

// keepaliveAfter is how long a stream may be silent (rooms C.8).
const keepaliveAfter = 15 * time.Second

// codeRemoved tells clients to go back to the socket (rooms G.1).
const codeRemoved = "transport_removed"

// errDraining refuses a stream that would end at once.
var errDraining = &fault.Error{Code: fault.Unavailable, Msg: "restarting, come back", Retry: time.Second}

// serveEvents is the stream of Server-Sent Events, or the long poll of clients that do not ask for one (rooms G.1).
func (v *Server) serveEvents(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodHead { // a stream that nobody reads must not displace one that somebody does
		transport.RefuseMethod(w, r, http.MethodGet)
		return
	}
	if err := v.streamEvents(w, r); err != nil {
		v.svc.Metrics.refused(connection.SSE, roomhttp.Status(err))
		if !isRefusal(err) {
			v.logFailure(err, "a stream of a room agent did not open")
		}
		roomhttp.WriteError(w, r, err)
	}
}

func (v *Server) streamEvents(w http.ResponseWriter, r *http.Request) error {
	c := callerOf(r)
	if v.opts.RemoveSSE {
		if _, err := v.svc.Agents.AuthenticateAgent(r.Context(), c.authorization); err != nil {
			return err
		}
		return &room.Refused{Class: fault.Gone, Code: codeRemoved,
			Message: "this server no longer streams over HTTP: open /agents/{agent_id}/connection/ws"}
	}
	if !wantsStream(r.Header) {
		return v.longPoll(w, r, c)
	}
	ctx, cancel := transport.Parked(r.Context())
	defer cancel()
	if ctx.Err() != nil {
		return errDraining
	}
	c.lastEventID = r.Header.Get("Last-Event-ID")
	out := transport.NewStream(w, transport.StreamOptions{Piece: session.WritePiece, Keep: 4 * pageBytes})
	s := &eventStream{srv: v, out: out, wake: make(chan struct{}, 1)}
	p, first, err := v.attach(ctx, c, connection.SSE, streamFrames, s.hint)
	if err != nil {
		if ctx.Err() != nil && r.Context().Err() == nil {
			return errDraining
		}
		return err
	}
	defer p.close()
	// A kernel that holds megabytes wakes a writer so seldom that a slow line runs into the write timeout.
	session.BoundUnsent(transport.Conn(ctx))
	v.svc.Metrics.opened(connection.SSE)
	s.pump = p
	why := session.Panic
	defer func() { v.svc.Metrics.closed(connection.SSE, why) }()
	w.Header().Set("Connection", "keep-alive")
	if why = s.run(ctx, first); why == session.Draining && out.Err() == nil {
		p.arrived()
	}
	return nil
}

// eventStream writes one stream. It belongs to the request's goroutine.
type eventStream struct {
	srv   *Server
	pump  *pump
	out   *transport.Stream
	wake  chan struct{}
	wrote time.Duration // by Clock.Elapsed
}

// hint wakes the stream. It never blocks.
func (s *eventStream) hint() { wake.Hint(s.wake) }

// run writes until the stream is over, the client gone, or the server going down: then the body just ends, and the
// connection stays, detached. It returns what the stream ended for, by the names of sessions.
func (s *eventStream) run(ctx context.Context, first *page) session.Reason {
	s.out.Begin("text/event-stream", "no-cache")
	timer := s.srv.svc.Clock.NewTimer(keepaliveAfter)
	defer timer.Stop()
	if !s.write(first) {
		return s.broken(ctx)
	}
	for ctx.Err() == nil {
		w, end, wait, err := s.pump.next(ctx, pageBytes)
		if fault.Is(err, fault.Unauthenticated) { // no frame: the client opens again, with the new key or to be refused
			return session.Unauthenticated
		}
		if err != nil {
			if ctx.Err() == nil {
				s.srv.logFailure(err, "a stream of a room agent broke off: delivery failed")
				return session.Internal
			}
			break
		}
		some := w != nil
		if some && !s.write(w) {
			break
		}
		if end != nil {
			return reasonOf(end.Code)
		}
		if !some && !s.wait(ctx, timer, wait) {
			break
		}
	}
	return s.broken(ctx)
}

// broken is why a stream ended that the protocol did not end: a client that takes nothing is told from one that is gone.
func (s *eventStream) broken(ctx context.Context) session.Reason {
	switch {
	case errors.Is(s.out.Err(), os.ErrDeadlineExceeded):
		return session.WriteFailed
	case errors.Is(context.Cause(ctx), transport.ErrDraining):
		return session.Draining
	default:
		return session.PeerGone
	}
}

// wait returns when there may be something to write. It returns false when the stream is over.
func (s *eventStream) wait(ctx context.Context, timer clock.Timer, lapse time.Duration) bool {
	now := s.srv.svc.Clock.Now()
	if lapse <= 0 {
		lapse = keepaliveAfter
	}
	timer.ResetAt(now.Add(min(s.wrote+keepaliveAfter-s.srv.svc.Clock.Elapsed(), lapse)))
	select {
	case <-ctx.Done():
		return false
	case <-s.wake:
	case <-timer.C():
	}
	if s.srv.svc.Clock.Elapsed()-s.wrote >= keepaliveAfter {
		s.out.Add(keepalive)
		return s.flush()
	}
	return true
}

// write sends a page at once. It returns false when the client does not take it.
func (s *eventStream) write(w *page) bool {
	defer w.release()
	for _, f := range w.frames {
		s.out.Add(f)
	}
	return s.flush()
}

func (s *eventStream) flush() bool {
	err := s.out.Flush()
	s.wrote = s.srv.svc.Clock.Elapsed()
	return err == nil
}
