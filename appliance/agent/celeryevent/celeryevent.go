// Package celeryevent reads the messages of Celery's event stream. Anybody who can write to the broker can send one, so it takes only
// JSON, and only the fields that it knows, each of its type.
package celeryevent

import (
	"encoding/base64"
	"math"
	"strings"
	"time"

	"signalbox/appliance/kit/rawjson"
)

// MaxMessage is the size of the largest message that is read, and by default the most that Redis buffers for a subscriber. Celery puts up
// to 24 events into one, and cuts no traceback.
const MaxMessage = 32 << 20

const (
	// maxEvents bounds the events of one message.
	maxEvents = 10000
	// keptAtEachEnd is how many bytes of a huge text wait in memory. Less than that is stored.
	keptAtEachEnd = 64 << 10
)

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
	TaskCancelled   Type = "task-cancelled" // by Celery itself, in a cold shutdown or after it has lost its broker
)

var types = [...]Type{WorkerOnline, WorkerHeartbeat, WorkerOffline, TaskSent, TaskReceived, TaskStarted, TaskSucceeded, TaskFailed,
	TaskRetried, TaskRevoked, TaskRejected, TaskCancelled}

// OfWorker reports whether the event is about a worker and not a task.
func (t Type) OfWorker() bool { return t == WorkerOnline || t == WorkerHeartbeat || t == WorkerOffline }

// EndsRun reports whether the task no longer runs on the event's worker.
func (t Type) EndsRun() bool {
	return !t.OfWorker() && t != TaskSent && t != TaskReceived && t != TaskStarted
}

// Event is one event. What it does not have is zero.
type Event struct {
	Type     Type
	Hostname string // the worker's name; in TaskSent the producer's
	PID      int64
	Clock    int64
	At       time.Time // by the sender's clock

	TaskID, Name, Queue  string
	RegisteredName       string // signalbox_celery adds it where Name is a shadow name
	HasSteps             bool   // it adds this to TaskStarted if steps of a workflow wait for the task
	RootID, ParentID     string
	Args, Kwargs, Result string // as Python prints them, cut, and with any secrets in clear
	Exception, Traceback string
	ETA, Expires         string
	Retries              int64
	Runtime              *time.Duration

	Terminated, Expired, Requeued bool
	NonStringID                   bool // TaskID was a number or an object

	Interval          time.Duration // between heartbeats
	Active, Processed *int64        // tasks that run now, and that the process has ever started
}

// Unwrap returns the body of a message as Kombu publishes it in Redis.
func Unwrap(message []byte) (body []byte, skip Skip) {
	doc, skip := parse(message)
	if skip != 0 {
		return nil, skip
	}
	defer doc.Release()
	envelope := doc.Root()
	text, ok := envelope.Get("body").AppendStr(nil)
	switch {
	case !ok:
		return nil, Malformed
	case !envelope.Get("content-type").StrEqual("application/json"):
		return nil, NotJSON
	case !envelope.Get("properties").Get("body_encoding").StrEqual("base64"):
		return text, 0
	}
	body, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return nil, Malformed
	}
	return body, 0
}

// Parse reads a body, which is one event or a list of them. An event that cannot be read does not affect the others.
func Parse(body []byte) (events []Event, skipped Skipped) {
	doc, skip := parse(body)
	if skip != 0 {
		skipped[skip]++
		return nil, skipped
	}
	defer doc.Release()
	root := doc.Root()
	if root.Kind() != rawjson.Array {
		events = appendEvent(nil, root, &skipped)
	}
	for _, v := range root.Each() {
		events = appendEvent(events, v, &skipped)
	}
	return events, skipped
}

func parse(text []byte) (*rawjson.Doc, Skip) {
	if len(text) > MaxMessage {
		return nil, TooLarge
	}
	doc, err := ParseJSON(text)
	if err != nil {
		return nil, Malformed
	}
	return doc, 0
}

func appendEvent(events []Event, v rawjson.Value, skipped *Skipped) []Event {
	var e Event
	for key, member := range v.EachRawMember() {
		e.read(key, member)
	}
	switch {
	case e.Type == "" && v.Get("type").Kind() == rawjson.String: // an application's own
	case e.Type == "":
		skipped[NoType]++
	case e.Hostname == "":
		skipped[BadHostname]++
	case e.TaskID == "" && !e.Type.OfWorker():
		skipped[BadTaskID]++
	case len(events) == maxEvents:
		skipped[TooMany]++
	default:
		events = append(events, e)
	}
	return events
}

// boundedText leaves out the middle of a huge text.
func boundedText(v rawjson.Value) string {
	text := Text(v)
	if len(text) <= 2*keptAtEachEnd {
		return text
	}
	return strings.ToValidUTF8(text[:keptAtEachEnd]+text[len(text)-keptAtEachEnd:], "")
}

// read ignores utcoffset, because timestamp is true epoch time whatever the worker's zone.
func (e *Event) read(key []byte, v rawjson.Value) {
	switch string(key) {
	case "type":
		e.Type = typeOf(v)
	case "hostname":
		e.Hostname = boundedText(v)
	case "pid":
		e.PID, _ = v.Int64()
	case "clock":
		e.Clock, _ = v.Int64()
	case "timestamp":
		if sinceEpoch := seconds(v); sinceEpoch != nil {
			e.At = time.Unix(0, 0).Add(*sinceEpoch).Round(time.Microsecond).UTC()
		}
	case "uuid":
		e.TaskID = boundedText(v)
		e.NonStringID = v.Kind() != rawjson.String
	case "name":
		e.Name = boundedText(v)
	case "has_steps":
		e.HasSteps, _ = v.Bool()
	case "registered_name":
		e.RegisteredName = boundedText(v)
	case "queue":
		e.Queue = boundedText(v)
	case "root_id":
		e.RootID = boundedText(v)
	case "parent_id":
		e.ParentID = boundedText(v)
	case "args":
		e.Args = boundedText(v)
	case "kwargs":
		e.Kwargs = boundedText(v)
	case "result":
		e.Result = boundedText(v)
	case "exception":
		e.Exception = boundedText(v)
	case "traceback":
		e.Traceback = boundedText(v)
	case "eta":
		e.ETA = boundedText(v)
	case "expires":
		e.Expires = boundedText(v)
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
