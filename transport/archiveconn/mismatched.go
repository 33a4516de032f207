package archiveconn

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/transport/session"
)

// mismatched handles the socket of a daemon with another minor version. It answers heartbeats and acknowledges nothing else, so
// the daemon keeps what it has to report until one side is upgraded (archive 2.1).
type mismatched struct{ c *conn }

// remindEvery is the number of heartbeats between two reminders in the daemon's log: an hour at the default interval.
const remindEvery = 240

// remind sends the one message that every release writes to its log without disconnecting.
func (m mismatched) remind() error {
	return m.c.srv.send(m.c.session, m.c.to(""), &pb.ProtocolError{Error: valid.Detail(pb.ErrorCode_ERROR_CODE_VERSION_MISMATCH, m.c.link.Mismatch)})
}

// OnMessage takes no frame for a violation, since the other version's schema may allow it.
func (m mismatched) OnMessage(ctx context.Context, _ session.MessageType, data []byte) error {
	c := m.c
	f, violation := c.decode(data)
	if violation != nil || f.Envelope.GetHeartbeat() == nil {
		return nil
	}
	ack, err := c.srv.svc.Registry.Heartbeat(ctx, c.link, f.Envelope.GetHeartbeat())
	if err != nil {
		return c.failed(f.Envelope, err)
	}
	if err := c.srv.send(c.session, c.to(f.Envelope.EnvelopeId), ack); err != nil || ack.Sequence%remindEvery != 0 {
		return err
	}
	return m.remind()
}

func (m mismatched) OnClose(context.Context, session.Closed) { m.c.srv.svc.Registry.Detach(m.c.link) }
