package slack

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gorilla/websocket"
)

// The library's Socket Mode client is not used: it closes a connection before it opens the next, and logs on its own.

const (
	// silenceLimit is many times the interval of Slack's pings.
	silenceLimit = 2 * time.Minute
	maxFrame     = 4 << 20
)

var errLost = errors.New("the connection to Slack was lost")

// frame is an envelope, a notice or a pong from a socket, or the socket's end.
type frame struct {
	Type       string `json:"type"`
	Reason     string `json:"reason"`
	EnvelopeID string `json:"envelope_id"`
	Retry      int    `json:"retry_attempt"`
	Payload    struct {
		Event message `json:"event"`
	} `json:"payload"`

	socket       *websocket.Conn
	pong         string // its payload
	err          error
	acknowledged bool
}

// acknowledge ignores errors: Slack sends the envelope again, and the reader reports the socket's end.
func (f *frame) acknowledge() {
	if f.acknowledged {
		return
	}
	f.acknowledged = true
	_ = f.socket.SetWriteDeadline(time.Now().Add(callTimeout))
	_ = f.socket.WriteJSON(map[string]string{"envelope_id": f.EnvelopeID})
}

func (s *Service) socketURL(ctx context.Context) (string, error) {
	opened, err := s.callWith(ctx, s.appToken, "apps.connections.open", nil)
	if hasCode(err, tokenCodes...) || hasCode(err, "missing_scope") {
		return "", errors.New("the app-level token was refused by Slack; " + findAppToken)
	}
	if err != nil {
		return "", err
	}
	u, err := url.Parse("http" + strings.TrimPrefix(opened.URL, "ws"))
	if err != nil || !s.isSlack(u) {
		return "", errNotSlack
	}
	return opened.URL, nil
}

// dial returns a socket on which Slack has said hello.
func (s *Service) dial(ctx context.Context) (*websocket.Conn, error) {
	address, err := s.socketURL(ctx)
	if err != nil {
		return nil, err
	}
	dialer := websocket.Dialer{Proxy: http.ProxyFromEnvironment, HandshakeTimeout: callTimeout}
	socket, _, err := dialer.DialContext(ctx, address, nil)
	if err != nil {
		return nil, unreachable(err)
	}
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	socket.SetReadLimit(maxFrame)
	pong := socket.PingHandler()
	socket.SetPingHandler(func(data string) error {
		return errors.Join(socket.SetReadDeadline(time.Now().Add(silenceLimit)), pong(data))
	})
	hello := readFrame(socket)
	if hello.err != nil {
		socket.Close()
		return nil, hello.err
	}
	return socket, nil
}

func readFrame(socket *websocket.Conn) frame {
	f := frame{socket: socket}
	_ = socket.SetReadDeadline(time.Now().Add(silenceLimit)) // if this fails, so does the read
	_, raw, err := socket.ReadMessage()
	if err != nil || decode(raw, &f) != nil {
		f.err = errLost
	}
	if f.Reason == "link_disabled" {
		f.err = errors.New("the Slack app has Socket Mode turned off; turn it on in the app's settings")
	}
	return f
}

// readFrames passes on a socket's frames and its end, and closes it.
func readFrames(ctx context.Context, socket *websocket.Conn, frames chan<- frame) {
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	socket.SetPongHandler(func(payload string) error {
		select {
		case frames <- frame{socket: socket, pong: payload}:
		case <-ctx.Done():
		}
		return nil
	})
	for {
		f := readFrame(socket)
		select {
		case frames <- f:
		case <-ctx.Done():
			return
		}
		if f.err != nil {
			return
		}
	}
}
