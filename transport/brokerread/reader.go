// Package brokerread speaks to Redis and RabbitMQ: it counts queues, listens to Celery's events, takes reports and sends retries.
// It passes on no text of a broker or a library.
package brokerread

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"signalbox/appliance/agent/broker"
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
	settings  broker.Settings
	session   session
	conn      net.Conn       // nil: not connected
	address   broker.Address // of the latest connection
	master    string         // its host, if it led through a Sentinel
	publisher rabbitPublisher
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
	if r.address.Sentinel != nil {
		r.disconnect() // after a failover, a master that is cut off keeps its connections and its old counts
	}
	var first string
	for i := -1; i < len(r.settings.Addresses); i++ {
		if i < 0 && r.conn == nil {
			continue
		}
		reading, err := r.try(ctx, i, names)
		if err == nil {
			return reading
		}
		r.disconnect()
		if first == "" && i >= 0 {
			first = r.explain(err)
		}
	}
	return broker.Reading{Error: first}
}

func (r *reader) explain(err error) string {
	if r.master != "" {
		return "has a master that " + describe(err, r.address)
	}
	return describe(err, r.address)
}

// shareOfTime leaves time for the addresses after the one with that index.
func (r *reader) shareOfTime(ctx context.Context, index int) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok && index < len(r.settings.Addresses)-1 {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}

// try reads through the address with that index, or with -1 through the open connection.
func (r *reader) try(ctx context.Context, index int, names []string) (_ broker.Reading, err error) {
	ctx, cancel := r.shareOfTime(ctx, index)
	defer cancel()
	if index >= 0 {
		if err := r.connect(ctx, r.settings.Addresses[index]); err != nil {
			return broker.Reading{}, cmp.Or(ctx.Err(), err)
		}
	}
	// Both libraries set deadlines of their own, so only closing the connection ends a call in time.
	conn := r.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if index >= 0 {
		err = r.session.begin(conn, r.address)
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
	if warning := tlsWarning(r.address, r.settings.CA); warning != "" {
		warnings = append(warnings, warning)
	}
	reading := broker.Reading{Counts: counts, Warning: strings.Join(warnings, " ")}
	if redis, ok := r.session.(*redisSession); ok {
		reading.Hosts, reading.Unacked = redis.hosts, redis.unacked
		if err == nil {
			err = r.addWrites(redis, &reading)
		}
	}
	return reading, err
}

// connect opens a connection to the broker at the address, or to the master of the Sentinel there.
func (r *reader) connect(ctx context.Context, a broker.Address) error {
	r.address, r.master = a, ""
	if broker.ListsSeveralRedis(r.settings.Addresses) { // earlier versions stored such lists
		return refusal(broker.SeveralRedis)
	}
	conn, err := r.dial(ctx, a.Host)
	if err == nil && a.Sentinel != nil {
		r.master, err = findMaster(ctx, conn, a.Sentinel)
		if err != nil {
			return err
		}
		conn, err = r.dial(ctx, r.master)
	}
	r.conn = conn
	return err
}

func (r *reader) dial(ctx context.Context, host string) (net.Conn, error) {
	if !r.address.TLS {
		return new(net.Dialer).DialContext(ctx, r.address.Network, host)
	}
	dialer := tls.Dialer{Config: tlsConfig(r.address, r.settings.CA)}
	return dialer.DialContext(ctx, r.address.Network, host)
}

func (r *reader) disconnect() {
	if r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}

// Close implements broker.Reader.
func (r *reader) Close() {
	r.publisher.close()
	if conn := r.conn; conn != nil {
		defer time.AfterFunc(time.Second, func() { conn.Close() }).Stop()
		r.session.end()
	}
	r.disconnect()
}
