package brokerread

import (
	"cmp"
	"encoding/json"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/google/uuid"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/celeryevent"
)

const replyExchange = "reply." + controlExchange

// redisMailbox publishes on a channel, and gets answers in a list. That is bound only during a call, so late answers leave nothing behind.
type redisMailbox struct {
	*redisSession
	channel string
	id      string
}

func openRedisMailbox(socket net.Conn, a broker.Address, s broker.Settings) (*redisMailbox, error) {
	m := &redisMailbox{redisSession: newRedis(s), channel: s.KeyPrefix + "/" + a.Database + "." + controlExchange, id: "signalbox." + uuid.NewString()}
	return m, m.begin(socket, a)
}

func (m *redisMailbox) replyAddress() replyAddress { return replyAddress{replyExchange, m.id} }

func (m *redisMailbox) call(requests [][]byte, until time.Time, take func(ticket string, body []byte) bool) (err error) {
	m.limit.budget = maxReplyBytes
	separator, err := m.bindingSeparator()
	if err != nil {
		return asRefused(err, "+@read")
	}
	bindings, queue := m.KeyPrefix+bindingKey+replyExchange, m.id+"."+replyExchange
	binding, list := m.id+separator+separator+queue, m.KeyPrefix+queue
	if _, err := m.conn.Do("SADD", bindings, binding); err != nil {
		return asRefused(err, "+sadd")
	}
	defer func() {
		_, unbinding := m.conn.Do("SREM", bindings, binding)
		_, deleting := m.conn.Do("DEL", list)
		err = cmp.Or(err, lacking(unbinding, "+srem"), lacking(deleting, "+del"))
	}()
	listeners := 0
	for _, request := range requests {
		if listeners, err = redis.Int(m.conn.Do("PUBLISH", m.channel, envelopeOf(request))); err != nil {
			return asRefused(err, "+publish and &"+m.channel)
		}
	}
	for listeners > 0 && time.Now().Before(until) {
		m.limit.budget = maxReplyBytes
		reply, err := redis.ByteSlices(m.conn.Do("BRPOP", list, 1))
		switch {
		case errors.Is(err, redis.ErrNil):
		case err != nil:
			return lacking(err, "+brpop")
		case len(reply) == 2 && take(readReply(reply[1])):
			return nil
		}
	}
	return nil
}

// bindingSeparator goes by a worker's own binding, which begins with the separator twice. A binding with another one would keep
// workers from answering anybody.
func (m *redisMailbox) bindingSeparator() (string, error) {
	binding, err := redis.String(m.conn.Do("SRANDMEMBER", m.KeyPrefix+bindingKey+controlExchange))
	if err != nil && !errors.Is(err, redis.ErrNil) {
		return "", err
	}
	for n := len(binding) / 2; n > 0; n-- {
		if strings.HasPrefix(binding[n:], binding[:n]) {
			return binding[:n], nil
		}
	}
	return cmp.Or(m.Separator, usualSeparator), nil
}

// envelopeOf wraps a body as Kombu does in Redis.
func envelopeOf(body []byte) []byte {
	envelope, _ := json.Marshal(map[string]any{ // these types cannot fail
		"body": body, "content-encoding": "utf-8", "content-type": "application/json", "headers": map[string]any{},
		"properties": map[string]any{"body_encoding": "base64", "delivery_tag": uuid.NewString(), "delivery_mode": 1, "priority": 0,
			"delivery_info": map[string]string{"exchange": controlExchange, "routing_key": ""}},
	})
	return envelope
}

// readReply returns no body for a message that is not JSON.
func readReply(message []byte) (ticket string, body []byte) {
	var envelope struct {
		Headers struct{ Ticket string }
	}
	_ = json.Unmarshal(message, &envelope) // without a ticket it answers nothing
	body, _ = celeryevent.Unwrap(message)
	return envelope.Headers.Ticket, body
}

// purge removes no more messages than it has counted, however many arrive meanwhile.
func (m *redisMailbox) purge(queue string, most int64) (depth int64, err error) {
	bound, err := m.readBindings([]string{queue})
	if err != nil {
		return 0, asRefused(err, "+@read")
	}
	lists := []string{m.KeyPrefix + queue}
	for p := 1; p < priorities; p++ {
		lists = append(lists, lists[0]+cmp.Or(bound.separators[queue], m.Separator, usualSeparator)+strconv.Itoa(p))
	}
	lengths, err := m.each("LLEN", lists)
	if err != nil {
		return 0, asRefused(err, "+@read")
	}
	for _, n := range lengths {
		depth += length(n)
	}
	if depth == 0 && bound.separators[queue] == "" {
		return 0, errNoQueue
	}
	if depth > most {
		return 0, broker.TooDeep(depth, most)
	}
	for i := range lists {
		if n := length(lengths[i]); n > 0 { // The oldest messages are on the right.
			if _, err := m.conn.Do("LTRIM", lists[i], 0, -n-1); err != nil {
				return depth, asRefused(err, "+ltrim")
			}
		}
	}
	return depth, nil
}

// lacking words an error reply of Redis to a command that needs the permission, and leaves other errors as they are.
func lacking(err error, permission string) error {
	if code, _ := errorCode(err); code == "NOPERM" {
		return refusal("refuses a command of the control channel: the user needs " + permission)
	}
	return refusedAs(err, "refuses a write command")
}

// asRefused is lacking for a step before which nothing has reached a worker or a queue.
func asRefused(err error, permission string) error {
	if _, isReply := errorCode(err); isReply {
		return broker.Refused(lacking(err, permission).Error())
	}
	return err
}
