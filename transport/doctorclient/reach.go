package doctorclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/doctor"
	"signalbox/transport/agentwire"
	"signalbox/transport/doctorapi"
)

// connectTimeout is the longest wait for one address.
const connectTimeout = 10 * time.Second

// resolve connects to every address of the host, because an agent may pick any.
func (e *exam) resolve(ctx context.Context) error {
	if via, _ := e.Proxy(&http.Request{URL: e.URL}); via != nil {
		e.add(doctor.DNS.Is(doctor.Skipped, "The name is resolved by the proxy at %s.", via.Host))
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	host, port := e.URL.Hostname(), cmp.Or(e.URL.Port(), map[string]string{"http": "80", "https": "443"}[e.URL.Scheme])
	addrs, err := e.Resolve(ctx, "ip", host)
	if err != nil {
		e.add(doctor.DNS.Is(doctor.Problem, "%s does not resolve: %v.", host, err).Do("Check the spelling, its DNS records, and this machine's resolver."))
		return ErrUnreachable
	}
	ctx, cancel = context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	errs := make([]error, len(addrs))
	var tries sync.WaitGroup
	for i := range addrs {
		addrs[i] = addrs[i].Unmap()
		tries.Go(func() {
			var conn net.Conn
			if conn, errs[i] = e.Dial(ctx, "tcp", net.JoinHostPort(addrs[i].String(), port)); errs[i] == nil {
				_ = conn.Close()
			}
		})
	}
	tries.Wait()
	var dead doctor.Report
	for i, addr := range addrs {
		switch err := errs[i]; {
		case err == nil:
			e.reachable = append(e.reachable, net.JoinHostPort(addr.String(), port))
		case addr.IsLoopback(): // localhost has two addresses, and the wrong one refuses at once
		case addr.Is6() && (errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)):
			// This machine has no IPv6.
		case addr.Is6():
			dead = append(dead, doctor.DNS.Is(doctor.Warning, "The AAAA record %s answers, but does not connect.", addr).Do("Remove it, or listen on `[::]`."))
		default:
			dead = append(dead, doctor.DNS.Is(doctor.Warning, "The A record %s answers, but does not connect.", addr).Do("Remove it, or listen there too."))
		}
	}
	switch {
	case len(e.reachable) == 0:
		e.add(doctor.DNS.Is(doctor.Problem, "No address of %s connects: %v.", host, cmp.Or(errs...)).
			Do("Check that the server or its proxy runs and listens on port %s, and that no firewall is in the way.", port))
		return ErrUnreachable
	case len(dead) == 0:
		e.add(doctor.DNS.Is(doctor.OK, "%s connects.", strings.Join(e.reachable, ", ")))
	}
	e.report = append(e.report, dead...)
	return nil
}

// connect keeps to an address that is known to work, so that a dead one spoils no other check.
func (e *exam) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if len(e.reachable) > 0 {
		address = e.reachable[0]
	}
	return e.Dial(ctx, network, address)
}

// greet makes the first request, which shows TLS, the credential, the clock and the client's address.
func (e *exam) greet(ctx context.Context) (answered bool, err error) {
	var (
		echo  doctorapi.Echo
		local netip.AddrPort
		chain []*x509.Certificate
		sent  time.Time
	)
	err = e.ask(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		local, _ = netip.ParseAddrPort(info.Conn.LocalAddr().String())
		if secure, ok := info.Conn.(*tls.Conn); ok {
			chain = secure.ConnectionState().PeerCertificates
		}
		sent = e.Clock.Now()
	}}), http.MethodGet, doctorapi.EchoPath, 0, &echo)
	received := e.Clock.Now()
	var untrusted *tls.CertificateVerificationError
	if errors.As(err, &untrusted) {
		chain = untrusted.UnverifiedCertificates
	}
	if len(chain) > 0 {
		e.add(doctor.Certificate(chain, e.URL.Hostname(), e.Roots, received))
	}
	if err == nil && echo.Time.IsZero() {
		err = &refusal{status: http.StatusOK}
	}
	switch {
	case untrusted != nil && e.report.Count(doctor.Problem) > 0:
		return false, nil
	case err != nil:
		result, why := e.explain(err)
		e.add(result)
		return false, why
	}
	e.add(doctor.Server.Is(doctor.OK, "Signalbox %.40s answers, and accepts the credential.", echo.Version))
	e.add(judgeClock(sent, received, echo.Time))
	e.add(judgeAddress(echo, local))
	return true, nil
}

// explain words a first request that has failed.
func (e *exam) explain(err error) (doctor.Result, error) {
	r := asRefusal(err)
	failed := doctor.Server.Is(doctor.Problem, "At %s, %v.", e.URL.Host, err)
	refused := doctor.Credential.Is(doctor.Problem, "%v.", err)
	switch code := fault.Code(r.code); {
	case errors.Is(err, http.ErrSchemeMismatch):
		return doctor.TLS.Is(doctor.Problem, "%s speaks plain http.", e.URL.Host).Do("Give it TLS, or name the port of the proxy that has it."), nil
	case r.status == 0:
		return doctor.Server.Is(doctor.Problem, "%s does not answer: %v.", e.URL.Host, err).
			Do("Check the port, and whether it speaks http or https."), ErrUnreachable
	case code == fault.Unauthenticated && e.Agent:
		return refused.Do("Check `Z4J_TOKEN` and that the proxy passes Authorization on, or get a new token with `signalbox agents create NAME`."), ErrRefused
	case code == fault.Unauthenticated:
		return refused.Do("Check that the key is neither revoked nor expired, and that the proxy passes Authorization on."), ErrRefused
	case code == fault.IPDenied:
		return refused.Do("Add this machine to `server.agent_ip_allowlist`, or for an API key to `server.api_ip_allowlist`; " +
			"behind a proxy, check `server.trusted_proxies`."), ErrRefused
	case code == fault.ProjectInactive:
		return refused.Do("Run `signalbox projects activate SLUG`."), ErrRefused
	case code == fault.RateLimited, code == fault.Unavailable:
		return unchecked(doctor.Server, err), nil
	case code == fault.NotFound:
		return failed.Do("Check the path of the address against `server.public_url`; a server older than this program lacks the routes."), nil
	case r.code == "invalid_host":
		return failed.Do("Add the name there, and have the proxy pass Host on."), nil
	case r.code != "":
		return failed.Do("Check the server's log."), nil
	case r.location != "":
		return doctor.Server.Is(doctor.Problem, "%s redirects to %.200s, and agents follow no redirect.", e.URL.Host, r.location).
			Do("Use that address; if it is a sign-in page, exempt `/api/` and `/ws/` from it."), nil
	case r.status >= http.StatusBadGateway:
		return failed.Do("The proxy cannot reach the server: run `signalbox doctor` on the server's machine."), nil
	}
	return failed.Do("Check the address and whether it wants https, and have the proxy pass `%s` on.", doctorapi.Prefix), nil
}

// judgeClock counts only the difference that the time of the request cannot explain.
func judgeClock(sent, received, server time.Time) doctor.Result {
	off, direction := max(server.Sub(received), 0), "behind"
	if server.Before(sent) {
		off, direction = sent.Sub(server), "ahead of"
	}
	level := doctor.Problem
	switch {
	case off < agentwire.MaxSkew/3:
		return doctor.Clock.Is(doctor.OK, "This clock is within %s of the server's.", doctor.Seconds(off+time.Second))
	case off < agentwire.MaxSkew:
		level = doctor.Warning
	}
	return doctor.Clock.Is(level, "This clock is %s %s the server's; agents are refused from %s on.", doctor.Seconds(off), direction,
		doctor.Seconds(agentwire.MaxSkew)).Do("Turn on NTP, on both machines.")
}

func judgeAddress(echo doctorapi.Echo, local netip.AddrPort) doctor.Result {
	switch {
	case echo.Forwarded && !echo.Trusted:
		return doctor.AddressLost(echo.Peer.Addr())
	case !echo.Forwarded && (echo.Trusted || echo.BehindProxy) && echo.Peer != local:
		return doctor.Address.Is(doctor.Warning, "All clients behind %s count as one, because no X-Forwarded-For arrives.", echo.Peer.Addr()).
			Do("Have the proxy send it; in nginx, `proxy_set_header X-Forwarded-For $remote_addr`.")
	}
	return doctor.Address.Is(doctor.OK, "This machine is seen as %.50s.", echo.SeenAs)
}
