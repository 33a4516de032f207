package archivestream

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"sync"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/term"
)

// redial lies between two tries of a source to reach the target or the relay. Its cap is shorter than a target waits for it.
var redial = loop.Backoff{Initial: 100 * time.Millisecond, Cap: 10 * time.Second}

type dialFunc func(ctx context.Context) (net.Conn, error)

// call opens a link as the TLS client. The link lives as long as ctx; soon bounds only the way to it.
func (n *Node) call(ctx, soon context.Context, dial dialFunc, peer *pb.PeerEndpoint) (*link, error) {
	conn, err := dial(soon)
	if err != nil {
		return nil, broken("%s", reason(err))
	}
	l := n.newLink(ctx, conn)
	defer l.before(soon)()
	if err := l.handshake(tls.Client, n.tls); err != nil {
		return nil, err
	}
	if l.peer != peer.GetPublicKey() {
		return nil, l.fail(broken("another daemon answers there, or one with a new key"))
	}
	return l, nil
}

// callAny calls all addresses of the peer at once, for most of them may lead nowhere from here, and keeps the first link.
func (n *Node) callAny(ctx, soon context.Context, peer *pb.PeerEndpoint) (*link, error) {
	addresses := peer.GetAddresses()
	if len(addresses) == 0 {
		return nil, broken("the other daemon is not listening on any address")
	}
	soon, cancel := context.WithCancel(soon)
	defer cancel()
	var calls sync.WaitGroup
	links, reasons := make(chan *link, len(addresses)), make([]string, len(addresses))
	for i, address := range addresses {
		calls.Go(func() {
			l, err := n.call(ctx, soon, func(ctx context.Context) (net.Conn, error) { return n.o.Dial(ctx, address) }, peer)
			if err != nil {
				reasons[i] = address + ": " + reason(err)
				return
			}
			links <- l
			cancel()
		})
	}
	calls.Wait()
	close(links)
	first, ok := <-links
	if !ok {
		return nil, broken("%s", strings.Join(reasons, "; "))
	}
	for l := range links {
		l.close(errClosed)
	}
	return first, nil
}

// connect opens a link to the route's other end, directly or through the relay, and says hello.
func (n *Node) connect(ctx, soon context.Context, route *pb.Route, side pb.ParticipantRole, relayed bool) (l *link, err error) {
	peer := peerOf(route, side)
	switch {
	case peer.GetPublicKey() == "":
		return nil, broken("the other daemon's key is not known yet")
	case relayed:
		if l, err = n.call(ctx, soon, n.relay(route), peer); err != nil {
			err = broken("through the relay: %s", reason(err))
		}
	default:
		l, err = n.callAny(ctx, soon, peer)
	}
	if err != nil {
		return nil, err
	}
	defer l.before(soon)()
	if !n.enter(route.GetRouteId(), l) {
		return nil, l.fail(broken("the route has %d streams already", maxStreams))
	}
	if err = l.send(header{kind: kindHello}.with(nil, route.GetRouteId())); err == nil {
		err = l.answer()
	}
	if err != nil {
		return nil, l.fail(err)
	}
	go l.ping()
	return l, nil
}

func (n *Node) relay(route *pb.Route) dialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		if n.o.Relay == nil {
			return nil, broken(term.ThisDaemon + " uses no relay")
		}
		return n.o.Relay(ctx, route.GetRouteId())
	}
}

// Offer is the source's part of the ways SOURCE_DIALS and RELAYED. A source does not know when its target wants a stream, so
// it keeps one ready, and opens the next when that is taken. Offer returns when ctx and its streams have ended.
func (n *Node) Offer(ctx context.Context, route *pb.Route, way pb.RouteWay) {
	var streams sync.WaitGroup
	defer streams.Wait()
	failures, told := 0, ""
	for ctx.Err() == nil {
		began := time.Now()
		serve, err := n.standBy(ctx, route, way)
		if err == nil || time.Since(began) > n.o.Timeout {
			failures, told = 0, ""
		}
		if err == nil {
			streams.Go(serve)
			continue
		}
		if ctx.Err() == nil && reason(err) != told {
			told = reason(err)
			n.o.Trouble(route.GetRouteId(), way, err)
		}
		loop.Sleep(ctx, clock.System(), redial.Delay(failures))
		failures++
	}
}

// standBy opens a connection and waits until the target uses it. It returns the rest of the stream's life.
func (n *Node) standBy(ctx context.Context, route *pb.Route, way pb.RouteWay) (serve func(), err error) {
	soon, cancel := context.WithTimeout(ctx, n.o.Timeout/2)
	defer cancel()
	if way == pb.RouteWay_ROUTE_WAY_RELAYED {
		conn, err := n.relay(route)(soon)
		if err != nil {
			return nil, broken("%s", reason(err))
		}
		l := n.newLink(ctx, conn)
		if err := l.socket.await(); err != nil { // the relay's pings put the deadline off
			return nil, l.fail(cut(err))
		}
		return func() { n.accept(l) }, nil
	}
	l, err := n.connect(ctx, soon, route, source, false)
	if err != nil {
		return nil, err
	}
	h, err := l.next()
	if err != nil {
		return nil, l.fail(err)
	}
	return func() { n.serve(route.GetRouteId(), l, h) }, nil
}

// offer is a link that a source keeps ready at this target.
type offer struct {
	*link
	opened chan error // gets the answer to open
}

// park keeps a source's link until it is closed. Somebody has to read its pings meanwhile, so the answer to open is read here too.
func (n *Node) park(routeID string, l *link) {
	o := &offer{l, make(chan error, 1)}
	n.mu.Lock()
	if old := n.offered[routeID]; old != nil {
		old.close(errClosed) // a source offers one at a time, so it has given this one up
	}
	n.offered[routeID] = o
	close(n.changed)
	n.changed = make(chan struct{})
	n.mu.Unlock()
	err := l.answer()
	n.mu.Lock()
	if n.offered[routeID] == o {
		delete(n.offered, routeID)
		l.close(errClosed)
	}
	n.mu.Unlock()
	o.opened <- err
	<-l.ctx.Done()
}

// take waits for the source's offer.
func (n *Node) take(soon context.Context, route *pb.Route) (*offer, error) {
	for {
		n.mu.Lock()
		o, changed := n.offered[route.GetRouteId()], n.changed
		delete(n.offered, route.GetRouteId())
		n.mu.Unlock()
		if o != nil {
			// The socket of a link that has ended is closed a moment later, and may carry an open until then.
			if o.ctx.Err() == nil && o.peer == peerOf(route, target).GetPublicKey() {
				return o, nil
			}
			o.close(errClosed)
		}
		select {
		case <-changed:
		case <-soon.Done():
			if addresses := route.GetTarget().GetPeer().GetAddresses(); len(addresses) > 0 {
				return nil, broken(term.TheSource+" has not connected to %s", strings.Join(addresses, ", "))
			}
			return nil, broken(term.TheTarget + " is not listening on any address")
		}
	}
}

// open gets a stream on which the source has opened the job directory, or the probe file when there is none. The caller
// closes it.
func (w *Way) open(ctx context.Context, route *pb.Route, jobDir string) (*link, error) {
	n := w.node
	soon, cancel := context.WithTimeout(ctx, n.o.Timeout/2)
	defer cancel()
	ask := func(l *link, answer func() error) error {
		defer l.before(soon)()
		err := l.send(header{kind: kindOpen}.with(nil, jobDir))
		if err == nil {
			err = answer()
		}
		if err != nil {
			return l.fail(err)
		}
		return nil
	}
	if w.way != pb.RouteWay_ROUTE_WAY_SOURCE_DIALS {
		// The link is not ended by ctx, whose cause would take the place of what went wrong: see its user.
		l, err := n.connect(context.WithoutCancel(ctx), soon, route, target, w.way == pb.RouteWay_ROUTE_WAY_RELAYED)
		if err != nil {
			return nil, err
		}
		return l, ask(l, l.answer)
	}
	for {
		o, err := n.take(soon, route)
		if err != nil {
			return nil, err
		}
		// An offer may be of a source that has restarted since.
		if err := ask(o.link, func() error { return <-o.opened }); !work.IsBroken(err) || soon.Err() != nil {
			return o.link, err
		}
	}
}
