package registry

import (
	"fmt"
	"net/netip"
)

// LocalListener describes a server that only its own machine can reach. It is zero for any other.
type LocalListener struct {
	Address string
	Flags   string // of serve, which let other machines in
}

// CutsOff says why a daemon that last connected from an address cannot come back, and what to do; "" if it can.
func (l LocalListener) CutsOff(remote string) string {
	addr, err := netip.ParseAddr(remote)
	if l.Address == "" || err != nil || addr.IsLoopback() {
		return ""
	}
	return fmt.Sprintf("it last connected from %s, but the server now listens only on %s; restart the server with `%s`", remote, l.Address, l.Flags)
}
