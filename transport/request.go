package transport

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"signalbox/transport/session"
)

// requestInfo is what middleware learns of a request: one value in the context, filled on the way in by one goroutine
// and only read afterwards.
type requestInfo struct {
	prefix string // see Below
	id     string
	addr   netip.Addr
	local  bool
	drain  context.Context

	hurried atomic.Bool // set later, by a drain that finds the request parked
}

type requestKey struct{}

func infoOf(ctx context.Context) *requestInfo {
	info, _ := ctx.Value(requestKey{}).(*requestInfo)
	return info
}

// withInfo returns the request with an info of its own, making one when the request has none.
func withInfo(r *http.Request) (*http.Request, *requestInfo) {
	if info := infoOf(r.Context()); info != nil {
		return r, info
	}
	info := &requestInfo{}
	return r.WithContext(context.WithValue(r.Context(), requestKey{}, info)), info
}

// RequestID returns the id of the request, "" outside RequestIDs.
func RequestID(ctx context.Context) string {
	if info := infoOf(ctx); info != nil {
		return info.id
	}
	return ""
}

// ClientAddr returns the resolved address of the client (agents I.3). It is not valid when it could not be
// determined; allowlists refuse that.
func ClientAddr(ctx context.Context) netip.Addr {
	if info := infoOf(ctx); info != nil {
		return info.addr
	}
	return netip.Addr{}
}

// IsLocalAdmin reports whether the request came over the local admin socket, whose file permissions are the
// authentication.
func IsLocalAdmin(ctx context.Context) bool {
	info := infoOf(ctx)
	return info != nil && info.local
}

// Parked returns a context for a request that waits: it ends as the request's does, and also, with cause ErrDraining,
// as soon as the server drains. Work that has begun stays on the request's own context, which a drain lets finish.
// From then on, a client that does not take what is written to it is cut off.
func Parked(ctx context.Context) (context.Context, context.CancelFunc) {
	parked, cancel := context.WithCancelCause(ctx)
	info := infoOf(ctx)
	if info == nil || info.drain == nil {
		return parked, func() { cancel(context.Canceled) }
	}
	stop := context.AfterFunc(info.drain, func() {
		info.hurried.Store(true)
		if c := Conn(ctx); c != nil { // for a write that is stuck already
			_ = c.SetWriteDeadline(time.Now().Add(session.DrainWriteWait))
		}
		cancel(ErrDraining)
	})
	return parked, func() {
		stop()
		cancel(context.Canceled)
	}
}

type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// Conn is the connection that a request came over, for setting socket options. It is nil outside a Server.
func Conn(ctx context.Context) net.Conn {
	c, _ := ctx.Value(connKey{}).(net.Conn)
	return c
}
