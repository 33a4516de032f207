package brokerread

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/celeryevent"
)

// controlExchange is where Celery's workers listen for commands. Kombu calls this a mailbox, or pidbox.
const controlExchange = "celery.pidbox"

// mailboxSession speaks one broker's protocol on the connection of a mailbox.
type mailboxSession interface {
	// replyAddress is where the answers to the next call are to go.
	replyAddress() replyAddress
	// call publishes the requests, and hands replies to take until that returns true or the time is up.
	call(requests [][]byte, until time.Time, take func(ticket string, body []byte) bool) error
	purge(queue string, most int64) (depth int64, err error)
	end()
}

type replyAddress struct {
	Exchange   string `json:"exchange"`
	RoutingKey string `json:"routing_key"`
}

// controlRequest is the body of a message on the control channel.
type controlRequest struct {
	Method      string         `json:"method"`
	Arguments   map[string]any `json:"arguments"`
	Destination []string       `json:"destination"`
	Ticket      string         `json:"ticket"`
	ReplyTo     replyAddress   `json:"reply_to"`
}

type mailbox struct {
	*reader
	socket  net.Conn
	control mailboxSession
}

// OpenMailbox connects to Celery's control channel at the first address that allows it. ctx bounds only that.
func OpenMailbox(ctx context.Context, s broker.Settings) (broker.Mailbox, error) {
	return connectFirst(ctx, s, func(r *reader) (_ broker.Mailbox, err error) {
		m := &mailbox{reader: r, socket: r.conn}
		if r.address.Kind == broker.AMQP {
			m.control, err = openRabbitMailbox(r.conn, r.address)
		} else {
			m.control, err = openRedisMailbox(r.conn, r.address, s)
		}
		return m, err
	})
}

// within closes the connection when ctx ends, since only that ends a call of either library in time.
func (m *mailbox) within(ctx context.Context, work func() error) error {
	defer context.AfterFunc(ctx, func() { m.socket.Close() })()
	if err := work(); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

// Ask implements broker.Mailbox.
func (m *mailbox) Ask(ctx context.Context, questions []broker.Question, wait time.Duration, take func(broker.Answer) bool) error {
	methods := map[string]string{} // by ticket
	var requests [][]byte
	for _, q := range questions {
		request := controlRequest{Method: q.Method, Arguments: q.Arguments, Ticket: uuid.NewString(), ReplyTo: m.control.replyAddress()}
		if q.Worker != "" {
			request.Destination = []string{q.Worker}
		}
		body, err := json.Marshal(request)
		if err != nil {
			return err
		}
		methods[request.Ticket], requests = q.Method, append(requests, body)
	}
	return m.inOurWords(m.within(ctx, func() error {
		return m.control.call(requests, time.Now().Add(wait), func(ticket string, body []byte) bool {
			answer, ok := readAnswer(body)
			answer.Method = methods[ticket]
			return ok && answer.Method != "" && take(answer) // A worker that was busy may answer an earlier call.
		})
	}))
}

// readAnswer reads an object whose one key is the worker's name.
func readAnswer(body []byte) (answer broker.Answer, ok bool) {
	doc, err := celeryevent.ParseJSON(body)
	if err != nil {
		return answer, false
	}
	defer doc.Release()
	for worker, value := range doc.Root().EachMember() {
		return broker.Answer{Worker: string(worker), Body: append([]byte(nil), value.Raw()...)}, true
	}
	return answer, false
}

// Purge implements broker.Mailbox.
func (m *mailbox) Purge(ctx context.Context, queue string, most int64) (depth int64, err error) {
	err = m.within(ctx, func() (err error) {
		depth, err = m.control.purge(queue, most)
		return err
	})
	return depth, m.inOurWords(err)
}

func (m *mailbox) inOurWords(err error) error {
	if _, isRefused := errors.AsType[broker.Refused](err); err == nil || isRefused {
		return err
	}
	return refusal(m.explain(err))
}

// Close implements broker.Mailbox.
func (m *mailbox) Close() {
	m.control.end()
	m.disconnect()
}
