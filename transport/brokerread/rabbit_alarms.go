package brokerread

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/kit/wake"
)

// rabbitPublisher finds RabbitMQ's memory and disk alarms, which it announces only to a connection that has published. It then stops
// reading from that connection, so this is one of its own. The messages are empty, and go to a queue of ours that keeps none.
type rabbitPublisher struct {
	socket  net.Conn // nil: not connected
	conn    *amqp.Connection
	channel *amqp.Channel
	name    string // of its exchange and its queue, which go with the connection
	alarm   *rabbitAlarm
	pause   int // tries to skip after a denial, which RabbitMQ logs
}

// rabbitAlarm follows the notices of one connection.
type rabbitAlarm struct {
	isOn    atomic.Bool
	changed chan struct{}
}

func (a *rabbitAlarm) follow(notices <-chan amqp.Blocking) {
	for notice := range notices {
		a.isOn.Store(notice.Active)
		wake.Hint(a.changed)
	}
}

// TryPublishing implements broker.Reader.
func (r *reader) TryPublishing(ctx context.Context) broker.Writes {
	p := &r.publisher
	if p.pause > 0 {
		p.pause--
		return broker.WritesUnknown
	}
	if p.socket != nil && p.channel.IsClosed() {
		p.close()
	}
	writes, err := p.try(ctx, r)
	if err == nil {
		return writes
	}
	p.close()
	if hasCode(err, amqp.AccessRefused) {
		p.pause = infoPause
	}
	return broker.WritesUnknown
}

func (p *rabbitPublisher) try(ctx context.Context, r *reader) (_ broker.Writes, err error) {
	if p.socket == nil {
		p.socket, err = r.dial(ctx, r.address.Host)
		if err != nil {
			p.socket = nil
			return broker.WritesUnknown, err
		}
	}
	socket := p.socket
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	if p.conn == nil {
		if err := p.open(r.address); err != nil {
			return broker.WritesUnknown, err
		}
	}
	return p.publish(ctx)
}

func (p *rabbitPublisher) open(a broker.Address) (err error) {
	p.conn, err = openAMQP(p.socket, a, "signalbox (alarms)")
	if err != nil {
		return err
	}
	p.name, p.alarm = eventQueue+uuid.NewString(), &rabbitAlarm{changed: make(chan struct{}, 1)}
	go p.alarm.follow(p.conn.NotifyBlocked(make(chan amqp.Blocking, 1)))
	p.channel, err = p.conn.Channel()
	if err != nil {
		return err
	}
	if _, err := p.channel.QueueDeclare(p.name, false, true, true, false, amqp.Table{"x-max-length": 0}); err != nil {
		return err
	}
	if err := p.channel.ExchangeDeclare(p.name, amqp.ExchangeFanout, false, true, false, false, nil); err != nil {
		return err
	}
	if err := p.channel.QueueBind(p.name, "", p.name, false, nil); err != nil {
		return err
	}
	return p.channel.Confirm(false)
}

func (p *rabbitPublisher) publish(ctx context.Context) (broker.Writes, error) {
	if p.alarm.isOn.Load() {
		return broker.WritesBlocked, nil
	}
	confirmation, err := p.channel.PublishWithDeferredConfirm(p.name, "", false, false, amqp.Publishing{})
	if err != nil {
		return broker.WritesUnknown, err
	}
	for !p.alarm.isOn.Load() {
		select {
		case <-p.alarm.changed:
		case <-ctx.Done():
			return broker.WritesUnknown, ctx.Err()
		case <-confirmation.Done():
			if p.channel.IsClosed() {
				return broker.WritesUnknown, errClosed
			}
			if !p.alarm.isOn.Load() {
				return broker.WritesAccepted, nil
			}
		}
	}
	return broker.WritesBlocked, nil
}

func (p *rabbitPublisher) close() {
	if p.conn != nil {
		_ = p.conn.CloseDeadline(time.Now().Add(time.Second)) // without it RabbitMQ logs a warning
	}
	if p.socket != nil {
		p.socket.Close()
	}
	p.socket, p.conn = nil, nil
}
