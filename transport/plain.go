package transport

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"syscall"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loopback"
)

// A listener with TLS still serves plain HTTP to the programs of its own machine. They were set up with http://127.0.0.1, and
// turning TLS on for a second machine must not cut them off.

var errPlainFromAfar = fault.New(fault.Forbidden,
	"this server has TLS: write https:// instead of http://, which works only on its own machine, at localhost and without a proxy")

// proxyHeaders give away a request that a proxy has passed on.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// plainOnlyLocally refuses all other requests without TLS.
func plainOnlyLocally(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && !isFromThisMachine(r) {
			w.Header().Set("Connection", "close")
			WriteError(w, r, errPlainFromAfar)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isFromThisMachine does not go by the peer alone, because a proxy or a forwarded port connects from loopback too. The test of the
// host also keeps a cookie that is not Secure from being set for a name that leads across the network.
func isFromThisMachine(r *http.Request) bool {
	host := (&url.URL{Host: r.Host}).Hostname()
	isProxied := slices.ContainsFunc(proxyHeaders, func(name string) bool { return len(r.Header[name]) > 0 })
	return parseAddr(r.RemoteAddr).IsLoopback() && loopback.Is(host) && !isProxied
}

// eitherListener hands out connections that speak TLS if their client does.
type eitherListener struct {
	net.Listener
	config *tls.Config
}

// Accept does not wait for the client's first byte, so that a silent one holds up no other.
func (l eitherListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &eitherConn{Conn: conn, config: l.config}, nil
}

// eitherConn chooses its protocol at the first read or write, under the deadline of that.
type eitherConn struct {
	net.Conn
	config *tls.Config
	chosen atomic.Pointer[net.Conn]
}

func (c *eitherConn) choose() net.Conn {
	if c.chosen.Load() == nil {
		conn := c.Conn
		if !beginsPlainly(conn) {
			conn = tls.Server(conn, c.config)
		}
		c.chosen.CompareAndSwap(nil, &conn)
	}
	return c.Inner()
}

// Inner returns the connection of the chosen protocol, and the bare one before the choice.
func (c *eitherConn) Inner() net.Conn {
	if conn := c.chosen.Load(); conn != nil {
		return *conn
	}
	return c.Conn
}

// Read implements net.Conn.
func (c *eitherConn) Read(p []byte) (int, error) { return c.choose().Read(p) }

// Write implements net.Conn.
func (c *eitherConn) Write(p []byte) (int, error) { return c.choose().Write(p) }

// Close implements net.Conn.
func (c *eitherConn) Close() error { return c.Inner().Close() }

// beginsPlainly waits for the first byte and leaves it unread. An HTTP method begins with a capital, and a TLS record never does.
// After an error it reports false, and the handshake meets that error again.
func beginsPlainly(conn net.Conn) bool {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	var first [1]byte
	err = raw.Read(func(fd uintptr) (done bool) {
		for {
			if _, _, err := syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK); err != syscall.EINTR {
				return err != syscall.EAGAIN
			}
		}
	})
	return err == nil && 'A' <= first[0] && first[0] <= 'Z'
}
