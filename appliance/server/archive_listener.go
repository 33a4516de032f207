package server

import (
	"net"

	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/loopback"
)

// localListener is zero if a proxy may bring other machines to a listener on loopback, and in a rehearsal, which accepts no daemons.
func (b *base) localListener() registry.LocalListener {
	s := &b.cfg.Server
	host, port, _ := net.SplitHostPort(s.Listen)
	if !loopback.Is(host) || s.BehindProxy || len(s.TrustedProxies) > 0 || b.cfg.Rehearsal() {
		return registry.LocalListener{}
	}
	l := registry.LocalListener{Address: s.Listen, Flags: "--listen :" + port}
	if !s.TLS() {
		l.Flags += " --server-tls internal"
	}
	return l
}
