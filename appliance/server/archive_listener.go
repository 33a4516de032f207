package server

import (
	"context"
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

// warnOfCutOffDaemons is for a start without the flags of the last one.
func (a *Appliance) warnOfCutOffDaemons(ctx context.Context) {
	if !a.cfg.Archive.Enabled {
		return
	}
	daemons, err := a.services.archive.daemons.Daemons(ctx)
	if err != nil {
		a.log.Warn().Err(err).Msg("could not check whether the daemons can reach the server")
	}
	for _, d := range daemons {
		if d.CutOff != "" {
			a.log.Warn().Msg("daemon " + d.Name + " cannot connect: " + d.CutOff)
		}
	}
}
