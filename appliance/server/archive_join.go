package server

import (
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/archivejoin"
)

// buildJoin makes the invitations of daemons, and the endpoint that redeems them.
func (p *archiveControl) buildJoin(c *certificates) *archivejoin.Handler {
	p.invitations = &invite.Service{Store: p.db, Audit: p.auditLog, Epoch: p.db.Epoch()}
	h := &archivejoin.Handler{Invitations: p.invitations, Token: p.token, BehindProxy: p.cfg.Server.BehindProxy,
		Trouble: func(err error) { p.log.Error().Err(err).Msg("a daemon could not join") }}
	if c.Own != nil {
		h.CA = c.Own.Authority.PEM()
	}
	return h
}

// joinLink says how a machine finds and recognizes this server. address is a URL, HOST[:PORT], or empty for the server's own guess.
func (b *base) joinLink(c *certificates, address string) (l archivejoin.Link, err error) {
	s := &b.cfg.Server
	bound, _ := netip.ParseAddrPort(b.listenerAddr)
	l.Server, _, err = archivejoin.ServerAt(b.URL(), address)
	if errors.Is(err, archivejoin.ErrNoTLS) {
		return l, fault.Field("address", "%s; start it with `--listen %s --server-tls internal`, or give the https URL of its proxy",
			err, archivejoin.OpenListen(b.listenerURL))
	}
	if err != nil {
		return l, fault.Field("address", "%s", err)
	}
	u, _ := url.Parse(l.Server)
	if c.Own == nil || u.Scheme != "https" || slices.Contains(s.ACMEHosts, strings.ToLower(u.Hostname())) || s.BehindProxy && l.Server != b.listenerURL {
		return l, nil // another certificate is served there
	}
	l.CA = c.Own.Authority.Fingerprint()
	if bound.Addr().IsUnspecified() {
		own, _ := net.InterfaceAddrs() // a sandbox may hide them
		l.Fallbacks = fallbacks(own, u.Hostname(), bound.Port())
	}
	return l, nil
}

// fallbacks picks the machine's addresses that another machine could dial: IPv4 first, and otherwise in the order of the
// interfaces, which has physical ones before bridges and tunnels.
func fallbacks(own []net.Addr, except string, port uint16) (list []netip.AddrPort) {
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() && p.Addr().String() != except {
			list = append(list, netip.AddrPortFrom(p.Addr(), port))
		}
	}
	slices.SortStableFunc(list, func(a, b netip.AddrPort) int { return a.Addr().BitLen() - b.Addr().BitLen() })
	return list[:min(len(list), archivejoin.MaxFallbacks)]
}
