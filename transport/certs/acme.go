package certs

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

// reorder is the pause after a failed order. Let's Encrypt allows five failures an hour.
var reorder = loop.Backoff{Initial: 2 * time.Minute, Cap: 2 * time.Hour}

// ACMEOptions say which names to order where.
type ACMEOptions struct {
	DataDir   string
	Hosts     []string // in lower case; at least one
	Email     string
	Directory string
	Roots     *x509.CertPool // that the directory's own certificate is checked against; nil: the system's
	Clock     clock.Clock
	Log       zerolog.Logger
}

// ACME keeps one certificate for each public name. No handshake starts an order or waits for one, so strangers cannot use up the
// authority's limits.
type ACME struct {
	ACMEOptions
	dir     string
	account crypto.Signer
	order   func(ctx context.Context, host string) (*tls.Certificate, error)

	mu     sync.Mutex
	byHost map[string]*publicName
}

type publicName struct {
	pair     *tls.Certificate  // nil until an order succeeds
	failure  string            // of the last order
	ordering *autocert.Manager // answers the challenge; nil between orders
}

// NewACME reads the account's key, which it makes at first, and the stored certificates. It contacts nobody.
func NewACME(o ACMEOptions) (*ACME, error) {
	// Each directory has its own files, so that a change from a staging authority to the real one orders anew.
	place := Place{DataDir: o.DataDir}
	a := &ACME{ACMEOptions: o, dir: place.Path("acme-" + digest([]byte(o.Directory))[:8]), byHost: map[string]*publicName{}}
	a.order = a.orderByAutocert
	err := makeDir(place.Path(""), 0o700)
	if err == nil {
		err = makeDir(a.dir, 0o700)
	}
	if err == nil {
		a.account, err = accountKey(filepath.Join(a.dir, "account"))
	}
	if err != nil {
		return nil, err
	}
	for _, host := range o.Hosts {
		pair, err := readPair(a.path(host))
		if err == nil {
			err = pair.Leaf.VerifyHostname(host)
		}
		if err != nil {
			if pair = nil; !errors.Is(err, fs.ErrNotExist) {
				a.Log.Warn().Err(err).Str("name", host).Msg("stored TLS certificate cannot be used; a new one is ordered")
			}
		}
		a.byHost[host] = &publicName{pair: pair}
	}
	return a, nil
}

func (a *ACME) path(host string) string { return filepath.Join(a.dir, host+".key") }

func accountKey(path string) (crypto.Signer, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err == nil {
			text, err = encodeKey(key)
		}
		if err != nil {
			return nil, err
		}
		return key, create(path, text)
	}
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(text); block != nil {
		key, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
	}
	return nil, fmt.Errorf("%s holds no key of an ACME account; remove it to register a new account", path)
}

// name returns what is known of a host now.
func (a *ACME) name(host string) publicName {
	a.mu.Lock()
	defer a.mu.Unlock()
	return *a.byHost[host]
}

func (a *ACME) change(host string, change func(*publicName)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(a.byHost[host])
}

func (a *ACME) get(host string, hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	n := a.name(host)
	switch challenge := slices.Equal(hello.SupportedProtos, []string{acme.ALPNProto}); {
	case challenge && n.ordering != nil:
		return n.ordering.GetCertificate(hello)
	case challenge:
		return nil, fmt.Errorf("no order for %s is open", host)
	case n.pair == nil:
		return nil, fmt.Errorf("%s has no certificate yet", host)
	}
	return n.pair, nil
}

// run orders at once if a certificate is missing or due, and from then on whenever it is.
func (a *ACME) run(ctx context.Context, host string) {
	var notBefore time.Time
	failures := 0
	loop.Loop{Clock: a.Clock, Turn: func(ctx context.Context, _ bool) (time.Time, error) {
		due := notBefore
		if pair := a.name(host).pair; pair != nil && renewAt(pair.Leaf).After(due) {
			due = renewAt(pair.Leaf)
		}
		now := a.Clock.Now()
		if now.Before(due) {
			return now.Add(min(due.Sub(now), lookEvery)), nil
		}
		if pair, err := a.renew(ctx, host); err == nil {
			// To a clock that is far ahead, the new one is due as well.
			notBefore, failures = now.Add(min(margin(pair.Leaf), day)), 0
		} else {
			asked, _ := acme.RateLimit(err)
			notBefore, failures = a.Clock.Now().Add(max(reorder.Delay(failures), min(asked, 7*day))), failures+1
		}
		return now, nil
	}}.Run(ctx)
}

func (a *ACME) renew(ctx context.Context, host string) (*tls.Certificate, error) {
	log := a.Log.With().Str("name", host).Logger()
	if a.name(host).pair == nil {
		log.Info().Str("directory", a.Directory).Msg("ordering a TLS certificate; until it comes, clients of this name are refused")
	}
	pair, err := a.order(ctx, host)
	if err != nil {
		if ctx.Err() == nil {
			failure := explain(host, a.Directory, err)
			log.Error().Msg("order of a TLS certificate failed and will be tried again. " + failure)
			a.change(host, func(n *publicName) { n.failure = failure })
		}
		return nil, err
	}
	if err := writePair(a.path(host), pair); err != nil {
		log.Warn().Err(err).Msg("TLS certificate is served but not stored; the next start orders another")
	}
	a.change(host, func(n *publicName) { n.pair, n.failure = pair, "" })
	log.Info().Time("expires", pair.Leaf.NotAfter).Msg("TLS certificate received")
	return pair, nil
}

func (a *ACME) states() (states []State) {
	for _, host := range a.Hosts {
		n, s := a.name(host), State{Source: SourceACME}
		switch {
		case n.pair != nil && n.failure != "":
			s = stateOf(SourceACME, n.pair.Leaf, a.Clock.Now(), n.failure)
		case n.pair != nil:
			s = stateOf(SourceACME, n.pair.Leaf, a.Clock.Now(), "A new one is being ordered.")
		case n.failure != "":
			s.Trouble = host + " has no certificate. " + n.failure
		}
		s.Names = []string{host}
		states = append(states, s)
	}
	return states
}
