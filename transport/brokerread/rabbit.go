package brokerread

import (
	"errors"
	"net"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/kit/truncate"
)

// skipMissing is for how many reads a queue that does not exist is left alone: RabbitMQ logs an error for each attempt.
const skipMissing = 5

const errNotAMQP refusal = "does not speak AMQP there"

// rabbit counts by passive declares, which create nothing. AMQP cannot list queues.
type rabbit struct {
	conn    *amqp.Connection
	channel *amqp.Channel
	missing map[string]int // reads still to skip, by queue
}

func (r *rabbit) begin(conn net.Conn, a broker.Address) (err error) {
	r.channel, r.missing = nil, map[string]int{}
	r.conn, err = openAMQP(conn, a, "signalbox (read-only)")
	return err
}

func openAMQP(socket net.Conn, a broker.Address, name string) (*amqp.Connection, error) {
	conn, err := amqp.Open(socket, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: a.User, Password: a.Password.Reveal()}},
		Vhost: a.Database, Locale: "en_US", FrameSize: 128 << 10, Heartbeat: 30 * time.Second,
		Properties: amqp.Table{"connection_name": name}})
	switch e, ok := errors.AsType[*amqp.Error](err); {
	case err == nil:
		return conn, nil
	case !ok:
	case e.Code == amqp.NotAllowed || e == amqp.ErrVhost:
		return nil, refusal("has no such virtual host, or does not let the user connect to it")
	case e.Code == amqp.AccessRefused:
		return nil, errLogin
	}
	return nil, errNotAMQP
}

func (r *rabbit) count(names []string) (counts []broker.Count, warnings []string, err error) {
	if len(names) > broker.MaxQueues {
		names, warnings = names[:broker.MaxQueues], append(warnings, tooManyQueues)
	}
	// A new channel shows that the broker responds, even when there is no queue to ask for.
	if r.channel, err = r.conn.Channel(); err != nil {
		return nil, nil, err
	}
	defer func() { r.channel.Close() }()
	var unread []string
	for _, name := range names {
		if r.missing[name] > 0 {
			r.missing[name]--
			unread = append(unread, name)
			continue
		}
		q, err := r.channel.QueueDeclarePassive(name, false, false, false, false, nil)
		if err == nil {
			counts = append(counts, broker.Count{Queue: name, Waiting: int64(q.Messages), Consumers: new(int64(q.Consumers))})
			continue
		}
		if e, ok := errors.AsType[*amqp.Error](err); !ok || e.Code != amqp.NotFound && e.Code != amqp.AccessRefused && e.Code != amqp.ResourceLocked {
			return nil, nil, err
		}
		r.missing[name], unread = skipMissing, append(unread, name)
		next, err := r.conn.Channel() // the refusal has closed the last one
		if err != nil {
			return nil, nil, err
		}
		r.channel = next
	}
	switch {
	case len(names) == 0:
		warnings = append(warnings, "No queue is known yet, and AMQP cannot list them: name them, as in `signalbox brokers set --queue celery`.")
	case len(unread) > 0:
		list := strings.Join(unread, ", ")
		if short := truncate.Runes(list, 200); short != list {
			list = short + "…"
		}
		warnings = append(warnings, "These queues do not exist in the virtual host, or the user may not read them: "+list+".")
	}
	return counts, warnings, nil
}

func (r *rabbit) end() { _ = r.conn.Close() } // without it RabbitMQ logs a warning; the socket is closed either way
