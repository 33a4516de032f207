package brokerread

import (
	"net"
	"time"

	"github.com/google/uuid"
	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/agent/broker"
)

const (
	errControlRights broker.Refused = `refuses the control channel: the user needs write on celery.pidbox, ` +
		`and configure and read on ^celeryev\.signalbox\.`
	errPurgeRights broker.Refused = "refuses the purge: the user needs read on the queue"
	errNoQueue     broker.Refused = "has no such queue"
)

// rabbitMailbox gets its answers in a queue that goes with the connection. Workers reach it through the default exchange.
type rabbitMailbox struct {
	conn    *amqp.Connection
	queue   string
	replies <-chan amqp.Delivery
}

func openRabbitMailbox(socket net.Conn, a broker.Address) (m *rabbitMailbox, err error) {
	m = &rabbitMailbox{queue: eventQueue + uuid.NewString()}
	if m.conn, err = openAMQP(socket, a, "signalbox (control)"); err != nil {
		return nil, err
	}
	channel, err := m.conn.Channel()
	if err == nil {
		_, err = channel.QueueDeclare(m.queue, false, true, true, false, amqp.Table{"x-max-length": maxQueuedEvents, "x-message-ttl": 10000})
	}
	if err == nil {
		err = channel.Qos(prefetchEvents, 0, false)
	}
	if err == nil {
		m.replies, err = channel.Consume(m.queue, "", false, true, false, false, nil)
	}
	if hasCode(err, amqp.AccessRefused) {
		m.end()
		return nil, refusal(errControlRights)
	}
	return m, err
}

func (m *rabbitMailbox) replyAddress() replyAddress { return replyAddress{RoutingKey: m.queue} }

func (m *rabbitMailbox) call(requests [][]byte, until time.Time, take func(ticket string, body []byte) bool) error {
	switch err := m.publish(requests); {
	case hasCode(err, amqp.NotFound): // The first worker declares the exchange.
		return nil
	case hasCode(err, amqp.AccessRefused):
		return errControlRights
	case err != nil:
		return err
	}
	timeUp := time.After(time.Until(until))
	for {
		select {
		case <-timeUp:
			return nil
		case d, ok := <-m.replies:
			if !ok {
				return errClosed
			}
			_ = d.Ack(false) // if that fails, the deliveries end too
			if ticket, _ := d.Headers["ticket"].(string); d.ContentType == "application/json" && take(ticket, d.Body) {
				return nil
			}
		}
	}
}

// publish has a channel of its own, because a refusal closes it. It returns when RabbitMQ has taken the requests.
func (m *rabbitMailbox) publish(requests [][]byte) error {
	channel, err := m.conn.Channel()
	if err != nil {
		return err
	}
	defer channel.Close()
	closed := channel.NotifyClose(make(chan *amqp.Error, 1))
	if err := channel.Confirm(false); err != nil {
		return err
	}
	for _, body := range requests {
		message := amqp.Publishing{ContentType: "application/json", ContentEncoding: "utf-8", Headers: amqp.Table{"clock": 0}, Body: body}
		confirmation, err := channel.PublishWithDeferredConfirm(controlExchange, "", false, false, message)
		if err != nil {
			return err
		}
		if !confirmation.Wait() && channel.IsClosed() {
			if reason := <-closed; reason != nil {
				return reason
			}
			return errClosed
		}
	}
	return nil
}

func (m *rabbitMailbox) purge(queue string, most int64) (depth int64, err error) {
	channel, err := m.conn.Channel()
	if err != nil {
		return 0, err
	}
	defer channel.Close()
	q, err := channel.QueueDeclarePassive(queue, false, false, false, false, nil)
	if err == nil && int64(q.Messages) > most {
		return 0, broker.TooDeep(int64(q.Messages), most)
	}
	if err == nil {
		q.Messages, err = channel.QueuePurge(queue, false)
	}
	switch {
	case hasCode(err, amqp.NotFound):
		return 0, errNoQueue
	case hasCode(err, amqp.AccessRefused):
		return 0, errPurgeRights
	}
	return int64(q.Messages), err
}

// end says goodbye, without which RabbitMQ logs a warning.
func (m *rabbitMailbox) end() { _ = m.conn.CloseDeadline(time.Now().Add(time.Second)) }
