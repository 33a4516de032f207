//go:build linux

package work_test

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/clock"
	"signalbox/transport/archiveclient"
	"signalbox/transport/archiverelay"
	"signalbox/transport/archivestream"
	"signalbox/transport/session"
)

const (
	targetDials = pb.RouteWay_ROUTE_WAY_TARGET_DIALS
	sourceDials = pb.RouteWay_ROUTE_WAY_SOURCE_DIALS
	relayed     = pb.RouteWay_ROUTE_WAY_RELAYED
)

// streams joins the machines of a rig on loopback, by one way and no other.
type streams struct {
	*rig
	way   *archivestream.Way
	came  atomic.Int64 // bytes that the target has read from the network
	cutAt atomic.Int64 // each connection of the target ends after so many; 0: never
}

// counted is a connection of the target.
type counted struct {
	net.Conn
	s    *streams
	read int64
}

func (c *counted) Read(p []byte) (int, error) {
	if at := c.s.cutAt.Load(); at > 0 {
		if c.read >= at {
			return 0, net.ErrClosed
		}
		p = p[:min(int64(len(p)), at-c.read)]
	}
	n, err := c.Conn.Read(p)
	c.read += int64(n)
	c.s.came.Add(int64(n))
	return n, err
}

type countedListener struct {
	net.Listener
	s *streams
}

func (l countedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return &counted{Conn: c, s: l.s}, err
}

// over stages the rig's job and starts the nodes.
func (r *rig) over(way pb.RouteWay) *streams {
	r.t.Helper()
	r.steps(stage)
	s := &streams{rig: r}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	var dialer *archiveclient.Dialer
	if way == relayed {
		dialer = r.relay()
	}
	outbox, err := beneath.Open(r.src.paths["outbox"], beneath.Options{})
	must(r.t, err)
	r.t.Cleanup(func() {
		cancel()
		running.Wait()
		_ = outbox.Close()
	})
	route := r.route
	node := func(m *side, end *pb.RouteEndpoint, listens bool) *archivestream.Node {
		public, key, err := ed25519.GenerateKey(nil)
		must(r.t, err)
		peer, role := &pb.PeerEndpoint{PublicKey: hex.EncodeToString(public)}, r.job(m).Role
		end.Endpoint = &pb.RouteEndpoint_Peer{Peer: peer}
		count := func(c net.Conn, err error) (net.Conn, error) {
			if err != nil || m == r.src {
				return c, err
			}
			return &counted{Conn: c, s: s}, nil
		}
		n, err := archivestream.New(archivestream.Options{Key: key, Timeout: 5 * time.Minute,
			Route: func(context.Context, string) (*pb.Route, pb.ParticipantRole, error) { return route, role, nil },
			Allow: func(context.Context, string, string) (*beneath.Root, error) { return outbox, nil },
			Dial: func(ctx context.Context, address string) (net.Conn, error) {
				return count(new(net.Dialer).DialContext(ctx, "tcp", address))
			},
			Relay: func(ctx context.Context, id string) (net.Conn, error) { return count(dialer.DialRelay(ctx, m.id, id)) }})
		must(r.t, err)
		if listens {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			must(r.t, err)
			peer.Addresses = []string{l.Addr().String()}
			if m == r.dst {
				l = countedListener{l, s}
			}
			running.Go(func() { _ = n.Serve(ctx, l) })
		}
		return n
	}
	source := node(r.src, route.Source, way == targetDials)
	s.way = node(r.dst, route.Target, way == sourceDials).Way(way)
	if way != targetDials {
		running.Go(func() { source.Offer(ctx, route, way) })
	}
	return s
}

// relay starts control's relay for the two machines.
func (r *rig) relay() *archiveclient.Dialer {
	token, file := strings.Repeat("ä token ", 6)+".", filepath.Join(r.src.dir, "token")
	must(r.t, os.WriteFile(file, []byte(token), 0o600))
	group, err := session.NewGroup(clock.System(), zerolog.Nop(), prometheus.NewRegistry())
	must(r.t, err)
	server := httptest.NewServer(archiverelay.New(group, archiverelay.Services{Clock: clock.System(),
		Authentic: func(given []byte) bool { return string(given) == token },
		Side: func(_ context.Context, id, _ uuid.UUID) (pb.ParticipantRole, error) {
			if id == r.src.id {
				return pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE, nil
			}
			return pb.ParticipantRole_PARTICIPANT_ROLE_TARGET, nil
		}}))
	r.t.Cleanup(func() {
		must(r.t, group.Drain(context.Background(), 0))
		group.Close()
		server.Close()
	})
	dialer, err := archiveclient.New(archiveclient.Options{URL: "ws://" + server.Listener.Addr().String() + "/daemon/v2", TokenFile: file})
	must(r.t, err)
	return dialer
}

// fetch runs TRANSFER.
func (s *streams) fetch(ctx context.Context) error {
	s.dst.progress = nil
	e, err := s.dst.worker.Fetch(ctx, &daemon.Task{Job: s.job(s.dst), Execute: s.command(transfer),
		Progress: func(p *pb.Progress) { s.dst.progress = append(s.dst.progress, p) }}, s.way)
	s.dst.evidence[transfer] = e
	return err
}
