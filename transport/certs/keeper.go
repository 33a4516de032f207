// Package certs gets and renews the certificates of the main listener: from the server's own authority, by ACME for public names,
// or from the operator's files.
package certs

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"sync"

	"golang.org/x/crypto/acme"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

// Keeper picks the certificate of each handshake. ACME serves its names; Own or else Files serves all others. Each may be nil.
type Keeper struct {
	ACME  *ACME
	Own   *Own
	Files func() *tls.Certificate
	Clock clock.Clock
}

// Config is the listener's configuration, or nil for plain HTTP. HTTP/2 is not offered: WebSocket needs HTTP/1.1 and so do the
// agents.
func (k *Keeper) Config() *tls.Config {
	if k.ACME == nil && k.Own == nil && k.Files == nil {
		return nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}, GetCertificate: k.get}
	if k.ACME != nil {
		c.NextProtos = append(c.NextProtos, acme.ALPNProto)
	}
	return c
}

func (k *Keeper) get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	name := strings.ToLower(hello.ServerName)
	switch {
	case k.ACME != nil && slices.Contains(k.ACME.Hosts, name):
		return k.ACME.get(name, hello)
	case k.Own != nil:
		return k.Own.get(hello)
	case k.Files != nil:
		return k.Files(), nil
	case name == "": // it came by address
		return k.ACME.get(k.ACME.Hosts[0], hello)
	}
	return nil, nil // the client is told that the name is unknown
}

// Run orders and renews until ctx ends. Only the process that owns the data directory runs it.
func (k *Keeper) Run(ctx context.Context) {
	var all sync.WaitGroup
	if k.Own != nil {
		for _, dir := range k.Own.place.published() {
			sweep(dir)
		}
		all.Go(loop.Track(k.Clock, "own certificate", func() { k.Own.run(ctx) }))
	}
	if k.ACME != nil {
		sweep(k.ACME.dir)
		for _, host := range k.ACME.Hosts {
			all.Go(func() { k.ACME.run(ctx, host) })
		}
	}
	defer loop.Idle(k.Clock)()
	all.Wait()
}

// States tells of every certificate.
func (k *Keeper) States() (states []State) {
	if k.ACME != nil {
		states = k.ACME.states()
	}
	if k.Own != nil {
		states = append(states, k.Own.States()...)
	}
	if k.Files != nil {
		states = append(states, stateOf(SourceFiles, k.Files().Leaf, k.Clock.Now(),
			"Put a new one into server.tls_cert_file and server.tls_key_file; it is loaded without a restart."))
	}
	return states
}

// Trouble is what needs a person, or "".
func (k *Keeper) Trouble() string {
	var all []string
	for _, s := range k.States() {
		if s.Trouble != "" {
			all = append(all, s.Trouble)
		}
	}
	return strings.Join(all, " ")
}
