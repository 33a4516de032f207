// Package brokerread counts the queues of Redis and RabbitMQ. It sends no command that writes, declares or consumes, and passes
// on no text of a broker or a library.
package brokerread

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"signalbox/appliance/agent/broker"
	"signalbox/transport/neterr"
)

// session speaks one protocol. It outlives its connections, so that it remembers what it has found.
type session interface {
	// begin logs in on a new connection.
	begin(conn net.Conn, a broker.Address) error
	count(names []string) (counts []broker.Count, warnings []string, err error)
	// end says goodbye, if the protocol has a way to.
	end()
}

// refusal is an error in our own words, which complete "the broker …".
type refusal string

func (r refusal) Error() string { return string(r) }

const errLogin refusal = "refuses the user name or password"

var tooManyQueues = fmt.Sprintf("Only %d queues are counted.", broker.MaxQueues)

type reader struct {
	settings broker.Settings
	session  session
	conn     net.Conn // nil: not connected
	insecure bool
}

// Open returns a reader that connects when it is first used.
func Open(s broker.Settings) broker.Reader {
	if s.Addresses[0].Kind == broker.AMQP {
		return &reader{settings: s, session: &rabbit{}}
	}
	return &reader{settings: s, session: newRedis(s)}
}

// Read tries the connection that it has, which may have been closed while idle, and then each address.
func (r *reader) Read(ctx context.Context, names []string) broker.Reading {
	var first error
	for i := -1; i < len(r.settings.Addresses); i++ {
		if i < 0 && r.conn == nil {
			continue
		}
		reading, err := r.try(ctx, i, names)
		if err == nil {
			return reading
		}
		r.disconnect()
		if first == nil && i >= 0 {
			first = err
		}
	}
	if known, ok := errors.AsType[refusal](first); ok {
		return broker.Reading{Error: string(known)}
	}
	return broker.Reading{Error: neterr.Describe(first)}
}

// try reads through the address with that index, or with -1 through the open connection. It leaves time for those that follow.
func (r *reader) try(ctx context.Context, index int, names []string) (_ broker.Reading, err error) {
	if deadline, ok := ctx.Deadline(); ok && index < len(r.settings.Addresses)-1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	if index >= 0 {
		if err := r.dial(ctx, r.settings.Addresses[index]); err != nil {
			return broker.Reading{}, err
		}
	}
	// Both libraries set deadlines of their own, so only closing the connection ends a call in time.
	conn := r.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if index >= 0 {
		err = r.session.begin(conn, r.settings.Addresses[index])
	}
	var (
		counts   []broker.Count
		warnings []string
	)
	if err == nil {
		counts, warnings, err = r.session.count(names)
	}
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	if r.insecure {
		warnings = append(warnings, "Any certificate is accepted, because of ssl_cert_reqs in the URL.")
	}
	return broker.Reading{Counts: counts, Warning: strings.Join(warnings, " ")}, err
}

func (r *reader) dial(ctx context.Context, a broker.Address) (err error) {
	var dialer interface {
		DialContext(ctx context.Context, network, address string) (net.Conn, error)
	} = new(net.Dialer)
	if a.TLS {
		config := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: a.Insecure}
		if r.settings.CA != "" {
			config.RootCAs = x509.NewCertPool()
			config.RootCAs.AppendCertsFromPEM([]byte(r.settings.CA))
		}
		dialer = &tls.Dialer{Config: config}
	}
	r.insecure = a.Insecure
	r.conn, err = dialer.DialContext(ctx, a.Network, a.Host)
	return err
}

func (r *reader) disconnect() {
	if r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}

// Close implements broker.Reader.
func (r *reader) Close() {
	if conn := r.conn; conn != nil {
		defer time.AfterFunc(time.Second, func() { conn.Close() }).Stop()
		r.session.end()
	}
	r.disconnect()
}
