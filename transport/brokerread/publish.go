package brokerread

import (
	"cmp"
	"context"
	"net"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/agent/broker"
)

// taskSender is one connection over which tasks are sent.
type taskSender interface {
	// check finds a connection that was closed while idle. A send on it would end unconfirmed.
	check() error
	// send returns broker.ErrUnconfirmed, or a refusal if the broker is known not to have the task.
	send(m *kombuMessage) error
	close()
}

type taskPublisher struct {
	settings broker.Settings

	mu     sync.Mutex
	socket net.Conn
	sender taskSender // nil: not connected
}

// OpenPublisher returns a publisher that connects when it is first used.
func OpenPublisher(s broker.Settings) broker.Publisher { return &taskPublisher{settings: s} }

// Publish implements broker.Publisher.
func (p *taskPublisher) Publish(ctx context.Context, task broker.TaskMessage) error {
	m, err := readKombuMessage(task)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// After a failover, a master that is cut off keeps its connections, and loses what it takes.
	if p.sender != nil && (p.settings.Addresses[0].Sentinel != nil || p.within(ctx, p.sender.check) != nil) {
		p.disconnect()
	}
	if p.sender == nil {
		if p.sender, err = connectFirst(ctx, p.settings, p.begin); err != nil {
			return err
		}
	}
	err = p.within(ctx, func() error { return p.sender.send(m) })
	if err != nil {
		p.disconnect()
	}
	return err
}

// within ends a call by closing the connection, since both libraries set deadlines of their own.
func (p *taskPublisher) within(ctx context.Context, call func() error) error {
	socket := p.socket
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	return call()
}

func (p *taskPublisher) begin(r *reader) (taskSender, error) {
	p.socket = r.conn
	if r.address.Kind == broker.AMQP {
		conn, err := openAMQP(r.conn, r.address, "signalbox (retries)")
		return &rabbitSender{conn: conn}, err
	}
	session := newRedis(p.settings)
	return redisSender{session}, session.begin(r.conn, r.address)
}

func (p *taskPublisher) disconnect() {
	if p.sender != nil {
		p.sender.close()
		p.socket.Close()
		p.sender = nil
	}
}

// Close implements broker.Publisher.
func (p *taskPublisher) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disconnect()
}

type redisSender struct{ *redisSession }

func (s redisSender) check() error {
	s.limit.budget = maxReplyBytes
	_, err := s.conn.Do("PING")
	return err
}

func (s redisSender) send(m *kombuMessage) error {
	text, err := m.forRedis()
	if err != nil {
		return err
	}
	_, err = s.conn.Do("LPUSH", s.KeyPrefix+m.List, text)
	switch code, isReply := errorCode(err); {
	case err == nil:
		return nil
	case isReply:
		return cmp.Or(map[string]refusal{"NOPERM": "refuses the task: the user needs +lpush on its queue", "OOM": "is out of memory",
			"READONLY": "is a read-only replica"}[code], "refuses the task")
	}
	return broker.ErrUnconfirmed
}

func (redisSender) close() {}

type rabbitSender struct{ conn *amqp.Connection }

// check leaves it to the library's heartbeats, and send opens a channel before it publishes.
func (s *rabbitSender) check() error {
	if s.conn.IsClosed() {
		return errClosed
	}
	return nil
}

// send publishes to the default exchange, because the task's own may lead to further queues, where it would run again too.
func (s *rabbitSender) send(m *kombuMessage) error {
	publishing, err := m.forAMQP()
	if err != nil {
		return err
	}
	channel, err := s.conn.Channel()
	if err != nil || channel.Confirm(false) != nil {
		return errClosed
	}
	defer channel.Close()
	returned, closed := channel.NotifyReturn(make(chan amqp.Return, 1)), channel.NotifyClose(make(chan *amqp.Error, 1))
	confirmation, err := channel.PublishWithDeferredConfirm("", m.queue, true, false, publishing)
	if err != nil {
		return broker.ErrUnconfirmed
	}
	switch isAcked := confirmation.Wait(); {
	case len(returned) > 0:
		return refusal("has no such queue")
	case isAcked:
		return nil
	case channel.IsClosed():
		if cause := <-closed; cause != nil && cause.Code == amqp.AccessRefused {
			return refusal("refuses the task: the user needs write on amq.default")
		}
	}
	return broker.ErrUnconfirmed // a queue that has refused it, or lost its leader, may have it all the same
}

func (s *rabbitSender) close() { _ = s.conn.CloseDeadline(time.Now().Add(time.Second)) }
