//go:build linux

package session

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// lined is a connection that tells what lies below it, as those of the server's listener do.
type lined struct{ net.Conn }

func (c lined) Inner() net.Conn { return c.Conn }

// What the kernel holds for a peer that does not keep up is what a ping has to wait behind.
func TestABacklogStaysInItsSource(t *testing.T) {
	unsent := make(chan int, 1)
	r := newRig(t, Options{WriteTimeout: 200 * time.Millisecond}, func(_ context.Context, s *Session) (Handler, error) {
		tcp := s.conn.Conn.(*gateConn).Conn.(*net.TCPConn)
		s.conn.Conn = tcp
		raw, err := tcp.SyscallConn()
		if err != nil {
			return nil, err
		}
		var most atomic.Int64
		s.Pull(sourceFunc(func(context.Context, int) ([][]byte, error) {
			return [][]byte{make([]byte, writeChunk)}, raw.Control(func(fd uintptr) {
				n, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD)
				if err != nil {
					t.Error(err)
				}
				most.Store(max(most.Load(), int64(n)))
			})
		}))
		return funcs{close: func(context.Context, Closed) { unsent <- int(most.Load()) }}, nil
	})
	r.dial()
	if n := <-unsent; n > 125_000 {
		t.Errorf("%d bytes lay unsent: more than a second at 1 Mbit/s", n)
	}
}

func TestTheBoundReachesBelowTLS(t *testing.T) {
	tcp := newRig(t, Options{}, echo).dial().NetConn().(*net.TCPConn)
	BoundUnsent(lined{tls.Server(tcp, nil)})
	raw, err := tcp.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			if n, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); n != maxUnsent {
				t.Errorf("the bound is %d, %v", n, err)
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// rationed takes one piece and its header within each deadline.
type rationed struct {
	net.Conn
	left atomic.Int64
}

func (c *rationed) SetWriteDeadline(time.Time) error {
	c.left.Store(WritePiece + maxHeader)
	return nil
}

func (c *rationed) Write(p []byte) (int, error) {
	if c.left.Add(-int64(len(p))) < 0 {
		return 0, context.DeadlineExceeded
	}
	return c.Conn.Write(p)
}

func TestALargeFrameMayTakeLongerThanOneWriteTimeout(t *testing.T) {
	large := bytes.Repeat([]byte("abc"), WritePiece+1)
	r := newRig(t, Options{}, func(_ context.Context, s *Session) (Handler, error) {
		s.conn.Conn = &rationed{Conn: s.conn.Conn}
		return funcs{}, s.Send(large)
	})
	wantMessage(t, r.dial(), string(large))
}
