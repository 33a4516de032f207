package archiverelay

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/transport/session"
)

var buffers = sync.Pool{New: func() any { return new([maxMessage]byte) }}

// end is one daemon's socket.
type end struct {
	relay         *Relay
	daemon, route uuid.UUID
	side          pb.ParticipantRole
	allowed       time.Time // when Side said so last
	session       *session.Session

	paired  chan struct{} // closed when peer is set
	peer    *end
	in      chan []byte // from the peer, which closes it when it has ended
	writing []byte      // what Next returned last
}

func (e *end) open(_ context.Context, s *session.Session) (session.Handler, error) {
	e.session = s
	s.SetPrincipal(e.daemon.String())
	s.Pull(e)
	if !e.relay.enter(e) {
		return nil, session.Fail(session.Capacity, nil)
	}
	return e, nil
}

// OnMessage passes a message on. While the peer's queue is full nothing more is read, which slows the sender down.
func (e *end) OnMessage(ctx context.Context, typ session.MessageType, data []byte) error {
	if typ != session.Binary {
		return session.Fail(session.Protocol, nil)
	}
	if err := e.awaitPeer(ctx); err != nil {
		return err
	}
	// Both daemons ping inside the stream, so that of a removed route ends soon even if neither has heard of that.
	if now := e.relay.svc.Clock.Now(); now.Sub(e.allowed).Abs() >= askAgain {
		if _, err := e.relay.svc.Side(ctx, e.daemon, e.route); err != nil {
			return session.Fail(session.Revoked, err)
		}
		e.allowed = now
	}
	select {
	case e.peer.in <- append(buffers.Get().(*[maxMessage]byte)[:0], data...):
		e.relay.metrics.bytes.Add(float64(len(data)))
		e.peer.session.Wake()
	case <-e.peer.session.Context().Done():
	case <-ctx.Done():
	}
	return nil
}

func (e *end) awaitPeer(ctx context.Context) error {
	select {
	case <-e.paired:
		return nil
	default:
	}
	timer := e.relay.svc.Clock.NewTimer(pairWait)
	defer timer.Stop()
	select {
	case <-e.paired:
		return nil
	case <-timer.C():
		return session.Fail(session.HandshakeTimeout, nil)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Next gives the writer what the peer has sent, and closes the socket after the last of it.
func (e *end) Next(context.Context, int) ([][]byte, error) {
	if e.writing != nil {
		buffers.Put((*[maxMessage]byte)(e.writing[:maxMessage]))
		e.writing = nil
	}
	select {
	case data, ok := <-e.in:
		if !ok {
			return nil, &session.CloseError{Reason: session.Normal, Text: "the other daemon has left the relay"}
		}
		e.writing = data
		return [][]byte{data}, nil
	default:
		return nil, nil
	}
}

// OnClose ends the peer's socket too.
func (e *end) OnClose(context.Context, session.Closed) {
	if peer := e.relay.leave(e); peer != nil {
		close(peer.in)
		peer.session.Wake()
	}
}
