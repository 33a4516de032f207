package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

// maxAddresses bounds the certificates that are kept for single addresses; loopback alone has millions.
const maxAddresses = 64

// Own is the certificate that the own authority signs for the listener.
type Own struct {
	Authority *Authority
	Names     []string // host names and addresses
	place     Place
	clock     clock.Clock
	log       zerolog.Logger

	mu        sync.Mutex
	pair      *tls.Certificate
	byAddress map[string]*tls.Certificate
}

// NewOwn takes the stored certificate, or issues one if that is due, of another authority or for other names.
func NewOwn(p Place, a *Authority, names []string, c clock.Clock, log zerolog.Logger) (*Own, error) {
	o := &Own{Authority: a, Names: names, place: p, clock: c, log: log, byAddress: map[string]*tls.Certificate{}}
	pair, err := readPair(p.Path(serverFile))
	if err == nil && pair.Leaf.CheckSignatureFrom(a.pair.Leaf) == nil && sameNames(pair.Leaf, names) {
		o.pair = pair
	}
	_, err = o.current()
	return o, err
}

func sameNames(leaf *x509.Certificate, names []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(namesOf(leaf))), slices.Sorted(slices.Values(names)))
}

// current renews when that is due. Handshakes ask it too, because a machine that was suspended or has just learnt the time
// cannot wait for the next look.
func (o *Own) current() (*tls.Certificate, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock.Now()
	if o.pair != nil && !isDue(o.pair.Leaf, now) {
		return o.pair, nil
	}
	pair, err := o.Authority.issue(o.Names, now)
	if err != nil {
		return nil, err
	}
	o.pair = pair
	clear(o.byAddress)
	o.log.Info().Strs("names", o.Names).Time("expires", pair.Leaf.NotAfter).Msg("TLS certificate issued by the built-in CA")
	if err := writePair(o.place.Path(serverFile), pair); err != nil { // a full disk must not end TLS
		o.log.Warn().Err(err).Msg("TLS certificate is served but not stored; the next start issues another")
	}
	return pair, nil
}

// get serves a client that names no host, and so came by address, with a certificate that also has the address it reached.
func (o *Own) get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, err := o.current()
	if err != nil || hello.ServerName != "" {
		return pair, err
	}
	local, ok := hello.Conn.LocalAddr().(*net.TCPAddr)
	if !ok || slices.ContainsFunc(pair.Leaf.IPAddresses, local.IP.Equal) {
		return pair, nil
	}
	address := local.IP.String()
	o.mu.Lock()
	defer o.mu.Unlock()
	if pair = o.byAddress[address]; pair != nil {
		return pair, nil
	}
	if pair, err = o.Authority.issue(append(slices.Clone(o.Names), address), o.clock.Now()); err != nil {
		return nil, err
	}
	if len(o.byAddress) >= maxAddresses {
		clear(o.byAddress)
	}
	o.byAddress[address] = pair
	return pair, nil
}

func (o *Own) run(ctx context.Context) {
	loop.Every(ctx, o.clock, lookEvery, lookEvery, func() {
		if _, err := o.current(); err != nil {
			o.log.Error().Err(err).Msg("TLS certificate not renewed")
		}
	})
}

// States tells of the certificate and of its authority.
func (o *Own) States() []State {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock.Now()
	served := stateOf(SourceInternal, o.pair.Leaf, now, "The log shows why it was not renewed.")
	served.Names = o.Names
	return []State{served, o.Authority.State(now)}
}
