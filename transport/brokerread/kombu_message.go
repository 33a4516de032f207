package brokerread

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/agent/broker"
)

const errMessage refusal = "was not asked, because the reported message is malformed"

// kombuMessage is the envelope of a task as the Python module reports it. Its body is passed on without being read.
type kombuMessage struct {
	Body            []byte                     `json:"body"`
	ContentType     string                     `json:"content_type"`
	ContentEncoding string                     `json:"content_encoding"`
	Headers         map[string]json.RawMessage `json:"headers"`
	Properties      map[string]json.RawMessage `json:"properties"`
	List            string                     `json:"list"` // on Redis: the queue's, for the task's priority
	Exchange        string                     `json:"exchange"`
	RoutingKey      string                     `json:"routing_key"`

	queue string
}

func readKombuMessage(task broker.TaskMessage) (*kombuMessage, error) {
	m := &kombuMessage{queue: task.Queue, List: task.Queue}
	if json.Unmarshal(task.JSON, m) != nil || !strings.HasPrefix(m.List, m.queue) || m.Headers == nil {
		return nil, errMessage
	}
	if !task.ETA.IsZero() {
		m.Headers["eta"] = json.RawMessage(task.ETA.UTC().Format(`"2006-01-02T15:04:05.000000+00:00"`))
	}
	return m, nil
}

// forRedis gives the message a new delivery tag, under which a worker keeps it until it is acknowledged.
func (m *kombuMessage) forRedis() ([]byte, error) {
	properties := map[string]any{}
	for name, value := range m.Properties {
		properties[name] = value
	}
	properties["body_encoding"], properties["delivery_tag"] = "base64", uuid.NewString()
	properties["delivery_info"] = map[string]string{"exchange": m.Exchange, "routing_key": m.RoutingKey}
	text, err := json.Marshal(map[string]any{"body": append([]byte{}, m.Body...), "content-type": m.ContentType, "content-encoding": m.ContentEncoding,
		"headers": m.Headers, "properties": properties})
	if err != nil {
		return nil, errMessage
	}
	return text, nil
}

// forAMQP leaves out user_id, which RabbitMQ accepts only from that user.
func (m *kombuMessage) forAMQP() (amqp.Publishing, error) {
	headers, properties := amqpTable(m.Headers), amqpTable(m.Properties)
	text := func(name string) string { s, _ := properties[name].(string); return s }
	number := func(name string) int64 { n, _ := properties[name].(int64); return n }
	p := amqp.Publishing{Body: m.Body, ContentType: m.ContentType, ContentEncoding: m.ContentEncoding, Headers: headers,
		DeliveryMode: uint8(number("delivery_mode")), Priority: uint8(number("priority")), CorrelationId: text("correlation_id"),
		ReplyTo: text("reply_to"), Expiration: text("expiration"), MessageId: text("message_id"), Type: text("type"), AppId: text("app_id")}
	if at := number("timestamp"); at != 0 {
		p.Timestamp = time.Unix(at, 0)
	}
	if headers.Validate() != nil {
		return p, errMessage
	}
	return p, nil
}

func amqpTable(fields map[string]json.RawMessage) amqp.Table {
	table := amqp.Table{}
	for name, text := range fields {
		var value any
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		_ = decoder.Decode(&value) // it was valid as a part of the message
		table[name] = amqpValue(value)
	}
	return table
}

// amqpValue gives a value in Kombu's JSON the type that it had in the AMQP table.
func amqpValue(value any) any {
	switch v := value.(type) {
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
		f, _ := v.Float64()
		return f
	case []any:
		for i := range v {
			v[i] = amqpValue(v[i])
		}
	case map[string]any:
		if typed, ok := kombuValue(v); ok {
			return typed
		}
		for name := range v {
			v[name] = amqpValue(v[name])
		}
		return amqp.Table(v)
	}
	return value
}

// kombuValue reads the object that Kombu writes for a value that JSON lacks.
func kombuValue(object map[string]any) (any, bool) {
	text, isText := object["__value__"].(string)
	if !isText || len(object) != 2 {
		return nil, false
	}
	switch object["__type__"] {
	case "bytes":
		return []byte(text), true
	case "base64":
		data, err := base64.StdEncoding.DecodeString(text)
		return data, err == nil
	case "datetime":
		at, err := time.Parse(time.RFC3339, text)
		if err != nil { // py-amqp reads a timestamp as UTC, without a zone
			at, err = time.Parse("2006-01-02T15:04:05", text)
		}
		return at, err == nil
	case "decimal":
		whole, fraction, _ := strings.Cut(text, ".")
		digits, err := strconv.ParseInt(whole+fraction, 10, 32)
		return amqp.Decimal{Scale: uint8(len(fraction)), Value: int32(digits)}, err == nil
	}
	return nil, false
}
