package brokerread

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/celeryevent"
)

const (
	eventExchange = "celeryev"
	eventQueue    = "celeryev.signalbox."
	// The queue is bounded, so that a server that hangs cannot fill the broker. RabbitMQ drops from a full queue in silence, so the
	// subscription ends well before that.
	maxQueuedEvents = 100000
	prefetchEvents  = 200
)

const (
	errEventRights refusal = `refuses the subscription: the user needs configure, write and read on ^celeryev\.signalbox\., and read on celeryev`
	errNoExchange  refusal = "has no exchange celeryev yet: start a worker"
	errBehind      refusal = "sends events faster than they are stored"
)

// rabbitEvents consumes a queue of its own, which gets copies of Celery's events and goes with the connection.
type rabbitEvents struct {
	socket     net.Conn
	conn       *amqp.Connection
	channel    *amqp.Channel
	queue      string
	deliveries <-chan amqp.Delivery
	probed     chan broker.Message
	failure    atomic.Value // the refusal for which it was closed
	closing    sync.Once
}

func subscribeRabbit(socket net.Conn, a broker.Address) (_ *rabbitEvents, err error) {
	e := &rabbitEvents{socket: socket, queue: eventQueue + uuid.NewString(), probed: make(chan broker.Message, 1)}
	if e.conn, err = openAMQP(socket, a, "signalbox (events)"); err != nil {
		return nil, err
	}
	err = e.bind()
	if hasCode(err, amqp.NotFound) {
		err = e.declareExchange()
	}
	if err == nil {
		err = e.channel.Qos(prefetchEvents, 0, false)
	}
	if err == nil {
		e.deliveries, err = e.channel.Consume(e.queue, "", false, true, false, false, nil)
	}
	if err == nil {
		return e, nil
	}
	e.Close()
	if hasCode(err, amqp.AccessRefused) {
		return nil, errEventRights
	}
	return nil, err
}

func hasCode(err error, code int) bool {
	refused, ok := errors.AsType[*amqp.Error](err)
	return ok && refused.Code == code
}

// bind opens a channel of its own, because a refusal closes the last one.
func (e *rabbitEvents) bind() (err error) {
	if e.channel, err = e.conn.Channel(); err != nil {
		return err
	}
	if _, err := e.channel.QueueDeclare(e.queue, false, true, true, false, amqp.Table{"x-max-length": maxQueuedEvents}); err != nil {
		return err
	}
	return e.channel.QueueBind(e.queue, "#", eventExchange, false, nil)
}

// declareExchange does what the first worker would do, so that its first events are heard.
func (e *rabbitEvents) declareExchange() error {
	channel, err := e.conn.Channel()
	if err != nil {
		return err
	}
	if channel.ExchangeDeclare(eventExchange, amqp.ExchangeTopic, true, false, false, false, nil) != nil {
		return errNoExchange
	}
	return errors.Join(channel.Close(), e.bind())
}

// Probe asks how many events wait in the queue.
func (e *rabbitEvents) Probe() error {
	defer time.AfterFunc(probeTimeout, func() {
		e.failure.Store(errSilent)
		e.socket.Close()
	}).Stop()
	q, err := e.channel.QueueDeclarePassive(e.queue, false, true, true, false, nil)
	if err != nil {
		return err
	}
	if q.Messages > maxQueuedEvents/2 {
		e.failure.Store(errBehind)
		return errBehind
	}
	e.probed <- broker.Message{Probed: true, Behind: q.Messages > 0}
	return nil
}

// Next hands out the deliveries that have arrived before the response to a probe.
func (e *rabbitEvents) Next() (broker.Message, error) {
	select {
	case d, ok := <-e.deliveries:
		return e.take(&d, ok)
	default:
	}
	select {
	case d, ok := <-e.deliveries:
		return e.take(&d, ok)
	case m := <-e.probed:
		return m, nil
	}
}

func (e *rabbitEvents) take(d *amqp.Delivery, ok bool) (m broker.Message, err error) {
	if !ok {
		if known, isKnown := e.failure.Load().(refusal); isKnown {
			return m, known
		}
		return m, errClosed
	}
	_ = d.Ack(false) // if that fails, the deliveries end too
	if d.ContentType != "application/json" {
		return broker.Message{Skip: celeryevent.NotJSON}, nil
	}
	return broker.Message{Body: d.Body}, nil
}

// Close says goodbye, without which RabbitMQ logs a warning.
func (e *rabbitEvents) Close() {
	e.closing.Do(func() {
		_ = e.conn.CloseDeadline(time.Now().Add(time.Second))
		e.socket.Close()
	})
}
