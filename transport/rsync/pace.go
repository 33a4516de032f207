package rsync

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/term"
)

// connectTimeout is the ConnectTimeout of sshConfig.
const connectTimeout = 10 * time.Second

// paced connects to the ssh server, and returns a login on loopback that leads there once, and whose bytes come no faster than the
// limit allows. rsync's own limit knows nothing of the others who share this one. end closes all, and waits for that.
func paced(ctx context.Context, login *pb.RsyncEndpoint, limit *copyfile.Bucket) (near *pb.RsyncEndpoint, end func(), err error) {
	server, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", address(login))
	if err != nil {
		if ctx.Err() != nil {
			return nil, nil, context.Cause(ctx)
		}
		return nil, nil, backend.Fail("UNAVAILABLE", "%s (%s)", advise(unreached, login, Key{}), quote(err.Error()))
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, backend.Fail("UNAVAILABLE", term.TheTarget+" needs a port on loopback to keep rsync to its limit: %v",
			errors.Join(err, server.Close()))
	}
	ctx, cancel := context.WithCancel(ctx)
	var passing sync.WaitGroup
	closeAtEnd := func(c io.Closer) {
		passing.Go(func() {
			<-ctx.Done()
			_ = c.Close()
		})
	}
	closeAtEnd(server)
	closeAtEnd(listener)
	passing.Go(func() {
		defer cancel()
		ssh, err := listener.Accept()
		if _ = listener.Close(); err != nil {
			return
		}
		closeAtEnd(ssh)
		passing.Go(func() { _, _ = io.Copy(server, ssh) })
		pass(ctx, ssh, server, limit)
	})
	near = proto.CloneOf(login)
	near.Host, near.Port = "127.0.0.1", uint32(listener.Addr().(*net.TCPAddr).Port)
	return near, func() {
		cancel()
		passing.Wait()
	}, nil
}

// pass copies until either side ends, which ssh then tells of. Its steps are short, so that all who share the limit get their turn
// long before ssh takes the silence for a dead server.
func pass(ctx context.Context, to io.Writer, from io.Reader, limit *copyfile.Bucket) {
	buf := make([]byte, min(max(limit.Rate()/8, 256), 256<<10))
	for {
		n, err := from.Read(buf)
		if limit.Wait(ctx, n) != nil {
			return
		}
		if _, failed := to.Write(buf[:n]); failed != nil || err != nil {
			return
		}
	}
}
