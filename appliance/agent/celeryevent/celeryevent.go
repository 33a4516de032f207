// Package celeryevent reads the messages of Celery's event stream. Anybody who can write to the broker can send one, so it takes only
// JSON, and only the fields that it knows, each of its type.
package celeryevent

import (
	"encoding/base64"
	"errors"
	"math"
	"time"

	"signalbox/appliance/kit/rawjson"
)

// MaxMessage is the size of the largest message that is read. Celery puts up to 24 events into one, and cuts no traceback.
const MaxMessage = 4 << 20

// maxEvents bounds the events of one message.
const maxEvents = 1000

// ErrNotJSON is the error for a message in any other form, such as pickle.
var ErrNotJSON = errors.New("not a Celery event in JSON")

// Type is the type of an event.
type Type string

// The types that are read. Events of other types, such as an application's own, are left out.
const (
	WorkerOnline    Type = "worker-online"
	WorkerHeartbeat Type = "worker-heartbeat"
	WorkerOffline   Type = "worker-offline"
	TaskSent        Type = "task-sent"
	TaskReceived    Type = "task-received"
	TaskStarted     Type = "task-started"
	TaskSucceeded   Type = "task-succeeded"
	TaskFailed      Type = "task-failed"
	TaskRetried     Type = "task-retried"
	TaskRevoked     Type = "task-revoked"
	TaskRejected    Type = "task-rejected"
)

var types = [...]Type{WorkerOnline, WorkerHeartbeat, WorkerOffline, TaskSent, TaskReceived, TaskStarted, TaskSucceeded, TaskFailed,
	TaskRetried, TaskRevoked, TaskRejected}

// OfWorker reports whether the event is about a worker and not a task.
func (t Type) OfWorker() bool { return t == WorkerOnline || t == WorkerHeartbeat || t == WorkerOffline }

// Event is one event. What it does not have is zero.
type Event struct {
	Type     Type
	Hostname string // the worker's name; in TaskSent the producer's
	PID      int64
	Clock    int64
	At       time.Time // by the sender's clock

	TaskID, Name, Queue  string
	RootID, ParentID     string
	Args, Kwargs, Result string // as Python prints them, cut, and with any secrets in clear
	Exception, Traceback string
	ETA, Expires         string
	Retries              int64
	Runtime              *time.Duration

	Terminated, Expired, Requeued bool

	Interval          time.Duration // between heartbeats
	Active, Processed *int64        // tasks that run now, and that the process has ever started
}

// Unwrap returns the body of a message as Kombu publishes it in Redis.
func Unwrap(message []byte) (body []byte, err error) {
	doc, err := parse(message)
	if err != nil {
		return nil, err
	}
	defer doc.Release()
	envelope := doc.Root()
	text, ok := envelope.Get("body").AppendStr(nil)
	if !ok || !envelope.Get("content-type").StrEqual("application/json") {
		return nil, ErrNotJSON
	}
	if !envelope.Get("properties").Get("body_encoding").StrEqual("base64") {
		return text, nil
	}
	body, err = base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return nil, ErrNotJSON
	}
	return body, nil
}

// Parse reads a body, which is one event or a list of them.
func Parse(body []byte) ([]Event, error) {
	doc, err := parse(body)
	if err != nil {
		return nil, err
	}
	defer doc.Release()
	root := doc.Root()
	switch {
	case root.Kind() == rawjson.Object:
		return appendEvent(nil, root), nil
	case root.Kind() != rawjson.Array || root.Len() > maxEvents:
		return nil, ErrNotJSON
	}
	var events []Event
	for _, v := range root.Each() {
		events = appendEvent(events, v)
	}
	return events, nil
}

func parse(text []byte) (*rawjson.Doc, error) {
	if len(text) > MaxMessage {
		return nil, ErrNotJSON
	}
	doc, err := rawjson.Parse(text)
	if err != nil {
		return nil, ErrNotJSON
	}
	return doc, nil
}

func appendEvent(events []Event, v rawjson.Value) []Event {
	var e Event
	for key, member := range v.EachRawMember() {
		e.read(key, member)
	}
	if e.Type == "" || e.Hostname == "" || !e.Type.OfWorker() && e.TaskID == "" {
		return events
	}
	return append(events, e)
}

// read ignores utcoffset, because timestamp is true epoch time whatever the worker's zone.
func (e *Event) read(key []byte, v rawjson.Value) {
	switch string(key) {
	case "type":
		e.Type = typeOf(v)
	case "hostname":
		e.Hostname, _ = v.Str()
	case "pid":
		e.PID, _ = v.Int64()
	case "clock":
		e.Clock, _ = v.Int64()
	case "timestamp":
		if sinceEpoch := seconds(v); sinceEpoch != nil {
			e.At = time.Unix(0, 0).Add(*sinceEpoch).Round(time.Microsecond).UTC()
		}
	case "uuid":
		e.TaskID, _ = v.Str()
	case "name":
		e.Name, _ = v.Str()
	case "queue":
		e.Queue, _ = v.Str()
	case "root_id":
		e.RootID, _ = v.Str()
	case "parent_id":
		e.ParentID, _ = v.Str()
	case "args":
		e.Args, _ = v.Str()
	case "kwargs":
		e.Kwargs, _ = v.Str()
	case "result":
		e.Result, _ = v.Str()
	case "exception":
		e.Exception, _ = v.Str()
	case "traceback":
		e.Traceback, _ = v.Str()
	case "eta":
		e.ETA, _ = v.Str()
	case "expires":
		e.Expires, _ = v.Str()
	case "retries":
		e.Retries, _ = v.Int64()
	case "runtime":
		e.Runtime = seconds(v)
	case "terminated":
		e.Terminated, _ = v.Bool()
	case "expired":
		e.Expired, _ = v.Bool()
	case "requeue":
		e.Requeued, _ = v.Bool()
	case "freq":
		if interval := seconds(v); interval != nil {
			e.Interval = min(*interval, time.Hour)
		}
	case "active":
		e.Active = count(v)
	case "processed":
		e.Processed = count(v)
	}
}

func typeOf(v rawjson.Value) Type {
	for _, t := range types {
		if v.StrEqual(string(t)) {
			return t
		}
	}
	return ""
}

func seconds(v rawjson.Value) *time.Duration {
	n, ok := v.Float64()
	if !ok || n < 0 || n >= float64(math.MaxInt64/time.Second) {
		return nil
	}
	whole, fraction := math.Modf(n)
	return new(time.Duration(whole)*time.Second + time.Duration(fraction*float64(time.Second)))
}

func count(v rawjson.Value) *int64 {
	n, ok := v.Int64()
	if !ok || n < 0 || n >= 1<<53 {
		return nil
	}
	return &n
}
