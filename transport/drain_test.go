package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"signalbox/transport/session"
)

// Every other limit is longer than the shutdown's, so only giving up on the client ends it without force.
func TestAClientThatReadsNothingDoesNotDelayAStop(t *testing.T) {
	certFile, keyFile := writePair(t, t.TempDir(), 1)
	loaded, err := LoadCertificates(certFile, keyFile, fakeClock(), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	backlog := make([]byte, 32<<20)
	for name, headers := range map[string]string{"stream": "", "socket": "Connection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"} {
		for over, certs := range map[string]*Certificates{"TCP": nil, "TLS": loaded} {
			t.Run(name+" over "+over, func(t *testing.T) {
				t.Parallel()
				group, err := session.NewGroup(fakeClock(), zerolog.Nop(), nil)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(group.Close)
				plane := group.NewPlane(session.Options{Kind: "test", WriteTimeout: time.Hour})
				flood := func(w http.ResponseWriter, r *http.Request) {
					if session.IsUpgrade(r) {
						_ = plane.Accept(w, r, "peer", func(_ context.Context, s *session.Session) (session.Handler, error) {
							return echoHandler{s}, s.Send(backlog)
						})
						return
					}
					_, cancel := Parked(r.Context())
					defer cancel()
					_, _ = w.Write(backlog)
				}
				s := startServer(t, ServerConfig{Listen: "127.0.0.1:0", TLS: serving(certs),
					Handler:       Front{Log: zerolog.Nop()}.Wrap(http.HandlerFunc(flood)),
					DrainSessions: func(ctx context.Context) error { return group.Drain(ctx, 0) }})
				c, err := net.Dial("tcp", s.Addresses()[ListenerMain])
				if err != nil {
					t.Fatal(err)
				}
				defer session.Cut(c)
				if certs != nil {
					c = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
				}
				_, _ = fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: here\r\n%s\r\n", headers)
				if _, err := io.ReadFull(c, make([]byte, 1024)); err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), writeTimeout/2)
				defer cancel()
				if err := s.Shutdown(ctx); err != nil {
					t.Error(err)
				}
			})
		}
	}
}
