package archivestream

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"math/big"
	"net"
	"sync"
	"time"
)

// protocol is the name of the stream in TLS (ALPN).
const protocol = "archive-stream/1"

// tlsConfig serves both roles. The certificate only wraps the key: names, dates and signers mean nothing. TLS proves that
// the peer has the key which it shows, and link.peer is then compared with the route's.
func tlsConfig(key ed25519.PrivateKey) (*tls.Config, error) {
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		Certificates:                []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		MinVersion:                  tls.VersionTLS13,
		NextProtos:                  []string{protocol},
		InsecureSkipVerify:          true,
		ClientAuth:                  tls.RequireAnyClientCert,
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
	}, nil
}

// socket lies under TLS. It gives each read a deadline, and gathers the records of a send into one write.
type socket struct {
	net.Conn
	timeout time.Duration
	in      *bufio.Reader // for await: so small that every other read passes it by

	mu        sync.Mutex
	gathering bool
	out       []byte
}

// Read goes straight into the buffer of TLS: one of our own would save system calls, and cost more in copying every byte.
func (s *socket) Read(p []byte) (int, error) {
	if err := s.arm(); err != nil {
		return 0, err
	}
	return s.in.Read(p)
}

// await waits until there is something to read.
func (s *socket) await() error {
	if err := s.arm(); err != nil {
		return err
	}
	_, err := s.in.Peek(1)
	return err
}

// arm sets the only timeout that a stream needs: the peer pings, and whoever is stuck in a write is freed when the reader closes the
// connection.
func (s *socket) arm() error {
	if s.in.Buffered() > 0 {
		return nil
	}
	return s.SetReadDeadline(time.Now().Add(s.timeout))
}

func (s *socket) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.gathering {
		return s.Conn.Write(p)
	}
	s.out = append(s.out, p...)
	return len(p), nil
}

func (s *socket) gather() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gathering = true
}

func (s *socket) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.Conn.Write(s.out)
	s.gathering, s.out = false, s.out[:0]
	return err
}

// link is one stream. One goroutine reads its frames; any may send.
type link struct {
	frames
	socket *socket
	tls    *tls.Conn
	peer   string // its public key in hex, after the handshake
	// ctx ends when the link is closed, with the first reason as its cause.
	ctx     context.Context
	close   context.CancelCauseFunc
	sending sync.Mutex
}

var errClosed = broken("the stream was closed")

// newLink takes the connection over. It is closed with ctx at the latest.
func (n *Node) newLink(ctx context.Context, conn net.Conn) *link {
	l := &link{socket: &socket{Conn: conn, timeout: n.o.Timeout, in: bufio.NewReaderSize(conn, 16)}}
	l.ctx, l.close = context.WithCancelCause(ctx)
	// Without TLS's goodbye, which would wait for a peer that does not read: the frames tell whether all has come.
	context.AfterFunc(l.ctx, func() { _ = conn.Close() })
	return l
}

// fail closes the link and returns the first reason for which that was done.
func (l *link) fail(err error) error {
	l.close(err)
	return context.Cause(l.ctx)
}

// within closes the link unless stop is called in time.
func (l *link) within(d time.Duration) (stop func() bool) {
	return time.AfterFunc(d, func() { l.close(broken("no answer in time")) }).Stop
}

// before closes the link unless stop is called before ctx ends.
func (l *link) before(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { l.close(broken("no answer in time")) })
}

// handshake makes the link TLS; role is tls.Client or tls.Server.
func (l *link) handshake(role func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) error {
	l.tls = role(l.socket, config)
	l.r = l.tls
	if err := l.tls.Handshake(); err != nil {
		return l.fail(broken("no stream of a daemon could be opened: %s", reason(err)))
	}
	state := l.tls.ConnectionState()
	key, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	if !ok || state.NegotiatedProtocol != protocol {
		return l.fail(broken("the peer is not an archive daemon"))
	}
	l.peer = hex.EncodeToString(key)
	return nil
}

// send writes whole frames.
func (l *link) send(frames []byte) error {
	if len(frames) == 0 {
		return nil
	}
	l.sending.Lock()
	defer l.sending.Unlock()
	l.socket.gather()
	_, err := l.tls.Write(frames)
	if err == nil {
		err = l.socket.flush()
	}
	if err != nil {
		return l.fail(cut(err))
	}
	return nil
}

// ping runs until the link is closed.
func (l *link) ping() {
	ticker := time.NewTicker(l.socket.timeout / 4)
	defer ticker.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-ticker.C:
			_ = l.send(header{kind: kindPing}.append(nil)) // a failure closes the link
		}
	}
}

// refuse tells the peer why, and lets it close first: closing with unread bytes could take the message along.
func (l *link) refuse(why error) error {
	defer l.within(l.socket.timeout / 6)()
	if l.send(appendFail(nil, 0, why)) == nil {
		for buf := make([]byte, maxText); l.fill(buf) == nil; {
		}
	}
	l.close(why)
	return why
}
