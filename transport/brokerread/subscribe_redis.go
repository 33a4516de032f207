package brokerread

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/celeryevent"
	"signalbox/transport/neterr"
)

const errFailover refusal = "has a new master"

// redisEvents listens to the channels of Celery's event exchange. Those are shared by all databases, and have the number in their names.
type redisEvents struct {
	socket  net.Conn
	limit   *limitedConn
	conn    redis.Conn
	pattern string
	legacy  legacyChannel
	probing atomic.Bool
	failure atomic.Value // the refusal for which it was closed
	stop    context.CancelFunc
}

func eventPattern(keyPrefix, database string) string {
	return globEscaper.Replace(keyPrefix) + "/" + database + ".celeryev/*"
}

func subscribeRedis(r *reader) (*redisEvents, error) {
	e := &redisEvents{socket: r.conn, limit: newLimitedConn(r.conn), pattern: eventPattern(r.settings.KeyPrefix, r.address.Database)}
	e.conn = redis.NewConn(e.limit, 0, 0)
	if err := logIn(e.conn, r.address.User, r.address.Password); err != nil {
		return nil, refusedAs(err, errLogin)
	}
	var err error
	if r.address.Sentinel != nil {
		e.legacy.pattern = eventPattern(r.settings.KeyPrefix, "{db}")
		err = e.legacy.subscribe(e.conn, e.pattern)
	} else {
		_, err = e.conn.Do("PSUBSCRIBE", e.pattern)
	}
	if code, _ := errorCode(err); code == "NOPERM" {
		return nil, refusal("refuses the subscription: the user needs +psubscribe and &" + e.pattern)
	} else if err != nil {
		return nil, refusedAs(err, "refuses the subscription")
	}
	ctx, stop := context.WithCancel(context.Background())
	if e.stop = stop; r.address.Sentinel != nil {
		go e.followMaster(ctx, r)
	}
	return e, nil
}

// followMaster ends the subscription after a failover. A master that is cut off keeps its connections, and hears nothing.
func (e *redisEvents) followMaster(ctx context.Context, r *reader) {
	ticker := time.NewTicker(broker.Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if master := r.askAnySentinel(ctx); master != "" && master != r.master {
			e.failure.Store(errFailover)
			e.Close()
		}
	}
}

// Probe subscribes again, which changes nothing and, unlike PING, needs no further permission.
func (e *redisEvents) Probe() error {
	e.probing.Store(true)
	if err := errors.Join(e.socket.SetDeadline(time.Now().Add(probeTimeout)), e.conn.Send("PSUBSCRIBE", e.pattern)); err != nil {
		return err
	}
	return e.conn.Flush()
}

// Next implements broker.Subscription.
func (e *redisEvents) Next() (broker.Message, error) {
	for {
		if e.probing.Load() { // the time that our caller took is not the broker's
			_ = e.socket.SetReadDeadline(time.Now().Add(probeTimeout))
		}
		e.limit.budget = 2 * celeryevent.MaxMessage
		reply, err := redis.Values(e.conn.Receive())
		if err != nil {
			return broker.Message{}, e.explain(err)
		}
		const messageParts = 4 // "pmessage", pattern, channel, payload
		if len(reply) != messageParts {
			e.probing.Store(false)
			_ = e.socket.SetDeadline(time.Time{})
			return broker.Message{Probed: true, Warning: e.legacy.warning}, nil
		}
		pattern, _ := reply[1].([]byte)
		envelope, _ := reply[messageParts-1].([]byte)
		if e.legacy.admit(pattern, envelope) {
			body, skip := celeryevent.Unwrap(envelope)
			return broker.Message{Body: body, Skip: skip}, nil
		}
	}
}

func (e *redisEvents) explain(err error) refusal {
	if known, ok := e.failure.Load().(refusal); ok {
		return known
	}
	if known, ok := errors.AsType[refusal](refusedAs(err, "ended the subscription")); ok {
		return known
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return errSilent
	}
	if errors.Is(err, io.EOF) {
		return errClosed
	}
	return refusal(neterr.Describe(err))
}

// Close implements broker.Subscription.
func (e *redisEvents) Close() {
	e.stop()
	e.socket.Close()
}
