package brokerread

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"
	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/celeryevent"
)

const (
	reportQueue = "signalbox.reports"
	// reportBatch bounds what one commit stores, and reportWait how long Next waits.
	reportBatch = 64
	reportWait  = 5 * time.Second

	errReportsOnRedis  refusal = "refuses them: the user needs +xread and +xdel on the key " + reportQueue
	errReportsOnRabbit refusal = "refuses them: the user needs read on the queue " + reportQueue
)

// OpenReports connects to the queue of the Python module's reports. ctx bounds only that.
func OpenReports(ctx context.Context, s broker.Settings) (broker.ReportQueue, error) {
	return connectFirst(ctx, s, func(r *reader) (broker.ReportQueue, error) {
		if r.address.Kind == broker.AMQP {
			conn, err := openAMQP(r.conn, r.address, "signalbox (reports)")
			return &rabbitReports{socket: r.conn, conn: conn, closed: make(chan struct{})}, err
		}
		session := newRedis(s)
		return &redisReports{session: session, socket: r.conn, key: s.KeyPrefix + reportQueue}, session.begin(r.conn, r.address)
	})
}

// redisReports reads a stream from its beginning, and deletes what has been stored.
type redisReports struct {
	session *redisSession
	socket  net.Conn
	key     string
	taken   []string // ids of entries
}

func (q *redisReports) Next() (texts [][]byte, err error) {
	q.session.limit.budget = (reportBatch + 1) * celeryevent.MaxReport
	reply, err := redis.DoWithTimeout(q.session.conn, reportWait+probeTimeout,
		"XREAD", "COUNT", reportBatch, "BLOCK", reportWait.Milliseconds(), "STREAMS", q.key, "0")
	if err != nil || reply == nil {
		return nil, reportError(err)
	}
	var stream, entries []any
	var key string
	streams, err := redis.Values(reply, nil)
	if err == nil {
		_, err = redis.Scan(streams, &stream)
	}
	if err == nil {
		_, err = redis.Scan(stream, &key, &entries)
	}
	q.taken = nil
	for i := 0; err == nil && i < len(entries); i++ {
		var id string
		var fields []any
		entry, _ := entries[i].([]any)
		_, err = redis.Scan(entry, &id, &fields)
		var text []byte // of an entry in another form it stays empty, and counts as unreadable
		_, _ = redis.Scan(fields, nil, &text)
		q.taken, texts = append(q.taken, id), append(texts, text)
	}
	if err != nil {
		return nil, errNotRedis
	}
	return texts, nil
}

func (q *redisReports) Ack() error {
	_, err := redis.DoWithTimeout(q.session.conn, probeTimeout, "XDEL", redis.Args{q.key}.AddFlat(q.taken)...)
	return reportError(err)
}

func (q *redisReports) Close() { q.socket.Close() }

func reportError(err error) error {
	switch code, isReply := errorCode(err); {
	case err == nil:
		return nil
	case code == "NOPERM":
		return errReportsOnRedis
	case isReply:
		return refusedAs(err, "refuses to hand them over")
	}
	return errClosed
}

// rabbitReports consumes the queue that the module declares, so that only the module decides its bounds.
type rabbitReports struct {
	socket     net.Conn
	conn       *amqp.Connection
	deliveries <-chan amqp.Delivery // nil while there is no queue
	last       amqp.Delivery
	closed     chan struct{}
	closing    sync.Once
}

func (q *rabbitReports) consume() error {
	channel, err := q.conn.Channel()
	if err == nil {
		err = channel.Qos(reportBatch, 0, false)
	}
	if err == nil {
		q.deliveries, err = channel.Consume(reportQueue, "", false, false, false, false, nil)
	}
	switch {
	case err == nil, hasCode(err, amqp.NotFound):
		return nil
	case hasCode(err, amqp.AccessRefused):
		return errReportsOnRabbit
	}
	return errClosed
}

func (q *rabbitReports) Next() (texts [][]byte, err error) {
	if q.deliveries == nil {
		if err := q.consume(); err != nil {
			return nil, err
		}
	}
	for wait := reportWait; len(texts) < reportBatch; wait = time.Millisecond {
		select {
		case d, ok := <-q.deliveries:
			if !ok {
				return nil, errClosed
			}
			q.last, texts = d, append(texts, d.Body)
		case <-q.closed:
			return nil, errClosed
		case <-time.After(wait):
			return texts, nil
		}
	}
	return texts, nil
}

func (q *rabbitReports) Ack() error {
	if q.last.Ack(true) != nil {
		return errClosed
	}
	return nil
}

func (q *rabbitReports) Close() {
	q.closing.Do(func() {
		close(q.closed)
		_ = q.conn.CloseDeadline(time.Now().Add(time.Second))
		q.socket.Close()
	})
}
