package daemonhost

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"signalbox/appliance/daemonconfig"
)

// atSocket calls use with an address of the socket at a path. Linux reaches one whose path is too long for an address through a
// descriptor of its directory.
func atSocket[T any](path string, use func(address string) (T, error)) (none T, err error) {
	if len(path) <= daemonconfig.MaxSocketAddress {
		return use(path)
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return none, err
	}
	defer func() { _ = dir.Close() }()
	return use(fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)))
}

func listenOnSocket(path string) (*net.UnixListener, error) {
	return atSocket(path, func(address string) (*net.UnixListener, error) {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: address})
		if err == nil {
			l.SetUnlinkOnClose(false) // the address may mean another file by then
		}
		return l, err
	})
}

func dialSocket(ctx context.Context, path string) (net.Conn, error) {
	return atSocket(path, func(address string) (net.Conn, error) { return (&net.Dialer{}).DialContext(ctx, "unix", address) })
}
