package daemonhost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/daemonconfig"
)

// listen opens the port for other daemons. Without a configured one any port does if the usual one is taken, as by a second
// daemon of this machine: the other side is told which.
func listen(c daemonconfig.Listen) (net.Listener, error) {
	if c.Address != daemonconfig.ListenAuto {
		return net.Listen("tcp", c.Address)
	}
	l, err := net.Listen("tcp", ":"+strconv.Itoa(daemonconfig.UsualPort))
	if err != nil {
		return net.Listen("tcp", ":0")
	}
	return l, nil
}

// advertised are the addresses at which others are told to look for the listener.
func advertised(c daemonconfig.Listen, bound net.Addr) []string {
	if len(c.Advertise) > 0 {
		return c.Advertise
	}
	at, err := netip.ParseAddrPort(bound.String())
	if err != nil || !at.Addr().IsUnspecified() {
		return []string{bound.String()}
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return nil // a sandbox hides them; the other ways remain
	}
	return reachable(own, at.Port())
}

// reachable picks from the machine's addresses those that another machine could dial, in an order that stays: IPv4 first. A
// machine without any has its loopback, for a daemon beside it.
func reachable(own []net.Addr, port uint16) []string {
	var ips []netip.Addr
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			ips = append(ips, p.Addr())
		}
	}
	if len(ips) == 0 {
		ips = append(ips, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	ips = slices.Compact(ips)
	var out []string
	for _, ip := range ips[:min(len(ips), valid.MaxAddresses)] {
		out = append(out, netip.AddrPortFrom(ip, port).String())
	}
	return out
}

// inspectKey is the finding of `daemon check` about the key.
func inspectKey(dataDir string) (string, error) {
	key, err := readKey(dataDir)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return filepath.Join(dataDir, KeyFile) + " will be created at the next start", nil
	case errors.Is(err, errKeyUnfit):
		return err.Error(), nil
	case err != nil:
		return "", err
	}
	return fmt.Sprintf("%s; public key %.16s…", filepath.Join(dataDir, KeyFile), publicText(key)), nil
}

// inspectListen is the finding about the listener. A configured port is tried, unless the running daemon may have it.
func inspectListen(c *daemonconfig.Config) (string, error) {
	told := cmp.Or(strings.Join(c.Listen.Advertise, ", "), "the addresses of this machine")
	switch c.Listen.Address {
	case daemonconfig.ListenOff:
		return "off: this daemon dials the other one, or both use the server's relay", nil
	case daemonconfig.ListenAuto:
		return fmt.Sprintf("port %d, or a free one, while a route may use it; advertising %s", daemonconfig.UsualPort, told), nil
	}
	l, err := listen(c.Listen)
	if err == nil {
		told = strings.Join(advertised(c.Listen, l.Addr()), ", ")
		err = l.Close()
	} else if errors.Is(err, syscall.EADDRINUSE) && running(c) {
		err = nil
	}
	if err != nil {
		return "", fmt.Errorf("%w; change listen.address, or set it to %q", err, daemonconfig.ListenOff)
	}
	return fmt.Sprintf("%s; advertising %s", c.Listen.Address, told), nil
}

// running reports whether the daemon of the configuration answers on its status socket.
func running(c *daemonconfig.Config) bool {
	conn, err := dialSocket(context.Background(), filepath.Join(c.DataDir, SocketFile))
	return err == nil && conn.Close() == nil
}
