package celeryevent

import (
	"encoding/json"
	"errors"
	"time"
)

// MaxReport bounds a report of the Python module, in bytes.
const MaxReport = 2 << 20

// The types of reports.
const (
	FailureReport = "failure"
	BeatReport    = "beat"
)

// Report is what the Python module tells the server through its own queue. The fields after Dropped are those of a FailureReport.
type Report struct {
	Version int     `json:"version"`
	ID      string  `json:"id"`
	Type    string  `json:"type"`
	At      float64 `json:"at"`
	Worker  string  `json:"worker"`
	PID     int64   `json:"pid"`
	Dropped uint32  `json:"dropped"` // failures that the worker could not report since its last report

	TaskID    json.RawMessage `json:"task_id"`
	Name      string          `json:"name"`
	RootID    json.RawMessage `json:"root_id"`
	ParentID  json.RawMessage `json:"parent_id"`
	Args      string          `json:"args"`
	Kwargs    string          `json:"kwargs"`
	Exception string          `json:"exception"`
	Traceback string          `json:"traceback"`
	Queue     string          `json:"queue"`
	Route     string          `json:"route"` // the queue of a retry that an agent rebuilds
	Expires   float64         `json:"expires"`
	Steps     uint32          `json:"steps"` // that wait for the task
	Chord     bool            `json:"chord"`
	First     bool            `json:"first"` // the message is that of the first attempt
	LeftOut   string          `json:"left_out"`
	Message   json.RawMessage `json:"message"`
}

var errReport = errors.New("not a report of a known version")

// ParseReport reads one. Its error never quotes the text, which can hold a task's real arguments.
func ParseReport(text []byte) (r Report, err error) {
	if len(text) > MaxReport || json.Unmarshal(text, &r) != nil || r.Version != 1 || r.ID == "" || !isTime(r.At) ||
		r.Type == FailureReport && idText(r.TaskID) == "" {
		return Report{}, errReport
	}
	if string(r.Message) == "null" {
		r.Message = nil
	}
	return r, nil
}

// isTime holds for seconds since 1970 that RFC 3339 can express.
func isTime(seconds float64) bool { return seconds > 0 && seconds < 253402300800 }

func timeOf(seconds float64) time.Time { return time.UnixMicro(int64(seconds * 1e6)).UTC() }

// idText is a task id as Celery's events have it, where it can also be a number or a UUID object.
func idText(id json.RawMessage) string {
	doc, skip := parse(id)
	if skip != 0 {
		return ""
	}
	defer doc.Release()
	return boundedText(doc.Root())
}

// Events returns what a FailureReport says in the form of Celery's own events: how the task was sent, and how it failed.
func (r *Report) Events() (sent, failed Event) {
	failed = Event{Type: TaskFailed, Hostname: r.Worker, PID: r.PID, At: timeOf(r.At), TaskID: idText(r.TaskID),
		Exception: r.Exception, Traceback: r.Traceback}
	sent = Event{Type: TaskSent, At: failed.At, TaskID: failed.TaskID, Name: r.Name, Queue: r.Queue, Args: r.Args, Kwargs: r.Kwargs,
		RootID: idText(r.RootID), ParentID: idText(r.ParentID)}
	if isTime(r.Expires) {
		sent.Expires = timeOf(r.Expires).Format(time.RFC3339Nano)
	}
	return sent, failed
}
