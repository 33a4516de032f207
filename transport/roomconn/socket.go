package roomconn

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
	"signalbox/transport/session"
)

// serveSocket upgrades the request and returns. Whatever is refused is refused on the socket (rooms B.3): a client cannot read
// the status of an upgrade that failed.
func (v *Server) serveSocket(w http.ResponseWriter, r *http.Request) {
	if !session.IsUpgrade(r) {
		w.Header().Set("Upgrade", "websocket")
		w.Header().Set("Connection", "Upgrade")
		roomhttp.WriteError(w, r, fault.New(fault.Incompatible, "this path speaks WebSocket only; where a proxy strips Upgrade headers, use /agents/{agent_id}/events"))
		return
	}
	c := callerOf(r)
	err := v.plane.Accept(w, r, transport.AddrKey(transport.ClientAddr(r.Context())),
		func(ctx context.Context, s *session.Session) (session.Handler, error) { return v.openSocket(ctx, s, c) })
	if err != nil {
		roomhttp.WriteError(w, r, err)
	}
}

// Refuse answers a request that a guard in front of the routes has turned away: on the socket, if it asks for one (rooms B.3).
func (v *Server) Refuse(w http.ResponseWriter, r *http.Request, why error) {
	refuse := func(_ context.Context, s *session.Session) (session.Handler, error) {
		return nil, v.refuseSocket(s, why)
	}
	if !session.IsUpgrade(r) || v.plane.Accept(w, r, transport.AddrKey(transport.ClientAddr(r.Context())), refuse) != nil {
		roomhttp.WriteError(w, r, why)
	}
}

// openSocket is rooms B.2 from the handshake on.
func (v *Server) openSocket(ctx context.Context, s *session.Session, c caller) (session.Handler, error) {
	p, first, err := v.attach(ctx, c, connection.WebSocket, socketFrames, s.Wake)
	if fault.Is(err, fault.Unauthenticated) {
		v.svc.Refused.Note(roomhttp.WrongKey(c.pathID, "websocket", s.Peer()))
	}
	if err != nil {
		return nil, v.refuseSocket(s, err)
	}
	v.svc.Refused.Admitted(p.info.AgentID, s.Peer())
	k := &socket{srv: v, session: s, pump: p}
	s.SetPrincipal(p.info.AgentID.String())
	for _, frame := range first.frames {
		if err := s.Send(frame); err != nil {
			p.close()
			return nil, err
		}
	}
	first.release()
	v.svc.Metrics.opened(connection.WebSocket)
	k.lapsesIn(connection.LapseAfter)
	k.startPings()
	s.Pull(k)
	return k, nil
}

// refuseSocket tells why, in a frame, and returns what the socket ends for (rooms B.3).
func (v *Server) refuseSocket(s *session.Session, err error) error {
	if fault.Is(err, fault.Unauthenticated) {
		v.svc.Metrics.refused(connection.WebSocket, http.StatusUnauthorized)
		return &session.CloseError{Reason: session.Unauthenticated, Text: fault.Message(err)}
	}
	if !isRefusal(err) {
		v.logFailure(err, "a socket of a room agent did not open")
		return session.Fail(session.Internal, err)
	}
	status := roomhttp.Status(err)
	v.svc.Metrics.refused(connection.WebSocket, status)
	frame, encodeErr := socketFrames.control(frameRefused, refusedData{status, roomhttp.Detail(err)})
	if encodeErr != nil {
		return session.Fail(session.Internal, encodeErr)
	}
	if err := s.Send(frame); err != nil {
		return err
	}
	return &session.CloseError{Reason: session.Refused, Code: 4000 + status, Text: http.StatusText(status), Err: err}
}

// socket is the handler and the source of one WebSocket. The reader goroutine takes the pongs, the writer goroutine runs
// the pump.
type socket struct {
	srv     *Server
	session *session.Session
	pump    *pump
	refused atomic.Pointer[connection.End] // a pong was

	// Of the writer.
	out  *page // what was returned last
	last error // the stream is over: what the session ends for

	// By Clock.Elapsed.
	lapse    atomic.Int64  // the connection lapses then, unless it beats
	nextPing time.Duration // owned by the alarm
}

// Next runs the pump (rooms E.4). The frames it returned before have been written by now.
func (k *socket) Next(ctx context.Context, maxBytes int) ([][]byte, error) {
	k.out.release()
	k.out = nil
	if k.last != nil {
		return nil, k.last
	}
	if refused := k.refused.Load(); refused != nil {
		if pass := k.pump.stream.Pass(); pass.End != nil { // that came first
			refused = pass.End
		}
		return k.farewell(refused)
	}
	w, end, wait, err := k.pump.next(ctx, min(maxBytes, pageBytes))
	if err != nil {
		return nil, err
	}
	if end != nil {
		k.last = session.Fail(reasonOf(end.Code), nil)
	}
	k.lapsesIn(wait)
	k.out = w
	if w == nil {
		return nil, nil
	}
	return w.frames, nil
}

// farewell is the end of a stream whose pong was refused (rooms C.5).
func (k *socket) farewell(e *connection.End) ([][]byte, error) {
	k.last = session.Fail(reasonOf(e.Code), nil)
	frame, err := socketFrames.control(frameEvicted, evicted(e))
	if err != nil {
		return nil, err
	}
	return [][]byte{frame}, nil
}

// reasonOf is what a session ends for after an evicted frame; the close code is 1000 for all (rooms C.7).
func reasonOf(code string) session.Reason {
	switch code {
	case room.CodeTakenOver:
		return session.Replaced
	case room.CodeHeartbeatLapsed:
		return session.Lapsed
	default:
		return session.Evicted
	}
}

// OnMessage takes pongs and ignores all else (rooms C.5).
func (k *socket) OnMessage(_ context.Context, typ session.MessageType, data []byte) error {
	if typ != session.Text {
		return nil
	}
	cursor, ok := parsePong(data)
	if !ok {
		return nil
	}
	if err := k.pump.stream.Pong(cursor); err != nil {
		code := room.RefusedCode(err)
		if code == "" {
			code = room.CodeConnectionError
		}
		k.refused.CompareAndSwap(nil, &connection.End{Code: code, Reason: "the pong was refused: " + err.Error()})
		k.session.Wake()
		return nil
	}
	k.lapsesIn(connection.LapseAfter)
	return nil
}

// OnClose leaves the connection detached (rooms C.4).
func (k *socket) OnClose(_ context.Context, c session.Closed) {
	if c.Answered && c.Reason == session.Draining {
		k.pump.arrived()
	}
	k.pump.close()
	k.srv.svc.Metrics.closed(connection.WebSocket, c.Reason)
}
