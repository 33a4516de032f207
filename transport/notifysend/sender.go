package notifysend

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"os"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/notify"
	"signalbox/transport/neterr"
)

// Options are the settings of a Sender.
type Options struct {
	Version  string      // of this program, for the User-Agent
	Clock    clock.Clock // nil: the system's
	TLS      *tls.Config // of all receivers; nil: the system's authorities
	Hostname string      // of this machine; "": the system's
	// Dial opens every connection, to proxies too; nil: the system's network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// PublicOnly restricts the system's network to public addresses. No proxy is used then, since it would hide the address.
	PublicOnly bool
}

// Sender delivers messages. Safe for concurrent use.
type Sender struct {
	opts      Options
	transport *http.Transport
	matrix    matrixSessions
}

const (
	// connectTimeout ends a dial or a handshake, which may outlast the request that began it.
	connectTimeout = 10 * time.Second
	// pingAfter finds a dead HTTP/2 connection before the next attempt would use it: giving a request up leaves it open.
	pingAfter = 8 * time.Second
)

// New returns a Sender.
func New(o Options) *Sender {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	dialer, proxy := net.Dialer{Timeout: connectTimeout}, http.ProxyFromEnvironment
	if o.PublicOnly {
		dialer.Control, proxy = refusePrivate, nil
	}
	if o.Dial == nil {
		o.Dial = dialer.DialContext
	}
	if o.Hostname == "" {
		o.Hostname, _ = os.Hostname() // its users have a way without
	}
	return &Sender{opts: o, transport: &http.Transport{Proxy: proxy, DialContext: o.Dial,
		TLSHandshakeTimeout: connectTimeout, TLSClientConfig: o.TLS.Clone(), ForceAttemptHTTP2: true,
		HTTP2:        &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingAfter},
		MaxIdleConns: 20, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 64 << 10}}
}

// Kinds lists the kinds of channels.
func (s *Sender) Kinds() []notify.ChannelKind {
	return []notify.ChannelKind{s.webhookKind(), s.mailKind(), s.serviceKind()}
}

// Close frees idle connections.
func (s *Sender) Close() { s.transport.CloseIdleConnections() }

// trust is a TLS configuration that trusts the PEM certificates, or those of the Options when there are none.
func (s *Sender) trust(ca string) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if s.opts.TLS != nil {
		c = s.opts.TLS.Clone()
	}
	if ca != "" {
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	return c
}

// networkError words why a receiver could not be reached.
func networkError(who string, err error) *notify.SendError {
	if errors.Is(err, errNotPublic) {
		return &notify.SendError{Msg: who + " has no public address; an admin can allow that with room.notify_private_addresses", Permanent: true}
	}
	return &notify.SendError{Msg: who + " " + neterr.Describe(err)}
}
