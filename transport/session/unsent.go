package session

import (
	"crypto/tls"
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsent is what may wait in the kernel before a write blocks: a quarter of a second at 1 Mbit/s.
const maxUnsent = 32 << 10

// BoundUnsent keeps a backlog out of the kernel, which would take megabytes of it and send the next ping behind them. Bytes
// in flight do not count, so a fast line with a long round trip loses no speed. A connection that is not TCP, or whose
// kernel refuses, works as it did.
func BoundUnsent(conn net.Conn) {
	if c, ok := lowest(conn).(*net.TCPConn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
		}
	}
}

// Cut closes the connection of a peer that may not be reading. Closing it through TLS would wait five seconds to say goodbye.
func Cut(conn net.Conn) { _ = lowest(conn).Close() }

// lowest is the connection below TLS and the listener's wrapping.
func lowest(conn net.Conn) net.Conn {
	switch c := conn.(type) {
	case interface{ Inner() net.Conn }:
		return lowest(c.Inner())
	case *tls.Conn:
		return lowest(c.NetConn())
	}
	return conn
}
