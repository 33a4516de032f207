package archiveclient

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/gorilla/websocket"

	"signalbox/appliance/kit/fault"
)

const (
	relaySubprotocol = "archive-relay.v1"
	relayMessage     = 64 << 10
	// relaySilence is how long a socket that waits for the other daemon may be without a ping of the relay.
	relaySilence = 30 * time.Second
)

// DialRelay opens this daemon's end of a route at control's relay (archive 6.6). What is written to it comes out at the
// other daemon's end.
func (d *Dialer) DialRelay(ctx context.Context, daemonID uuid.UUID, routeID string) (net.Conn, error) {
	token, err := readToken(d.o.TokenFile)
	if err != nil {
		return nil, err
	}
	address := strings.TrimSuffix(d.o.URL, "/") + "/relay?" + url.Values{"daemon": {daemonID.String()}, "route": {routeID}}.Encode()
	ws, err := d.socket(ctx, address, relaySubprotocol, bearer(token), relayMessage)
	if err != nil {
		return nil, err
	}
	ws.SetReadLimit(relayMessage)
	c := &relayed{Conn: ws.NetConn(), ws: ws}
	var answering atomic.Bool
	ws.SetPingHandler(func(data string) error {
		// Once the other daemon has spoken, only its own messages show that it lives.
		if !c.joined {
			if err := ws.SetReadDeadline(time.Now().Add(relaySilence)); err != nil {
				return err
			}
		}
		// The library's own answer has a deadline of a second, and ends the connection when a busy line misses it.
		if answering.CompareAndSwap(false, true) {
			go func() {
				defer answering.Store(false)
				_ = ws.WriteControl(websocket.PongMessage, []byte(data), time.Time{}) // the next read or write tells of a failure
			}()
		}
		return nil
	})
	return c, nil
}

// relayed is a stream of bytes over binary messages, for one reader and one writer. Addresses and deadlines of reads are
// those of the connection under it.
type relayed struct {
	net.Conn
	ws      *websocket.Conn
	message io.Reader // that is being read
	joined  bool
}

func (c *relayed) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if c.message == nil {
			if _, c.message, err = c.ws.NextReader(); err != nil {
				break
			}
			c.joined = true
		}
		if n, err = c.message.Read(p); err == io.EOF {
			c.message, err = nil, nil
		}
	}
	if closed, ok := errors.AsType[*websocket.CloseError](err); ok {
		err = fault.New(fault.Unavailable, "the relay closed the connection (%d, %q)", closed.Code, closed.Text)
	}
	return n, err
}

func (c *relayed) Write(p []byte) (n int, err error) {
	for n < len(p) {
		part := p[n:min(len(p), n+relayMessage)]
		if err := c.ws.WriteMessage(websocket.BinaryMessage, part); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// Close says goodbye if that takes no time, so that control does not log a broken connection.
func (c *relayed) Close() error {
	_ = c.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), time.Now().Add(50*time.Millisecond))
	return c.ws.Close()
}
