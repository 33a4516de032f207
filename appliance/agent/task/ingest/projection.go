package ingest

import (
	"cmp"
	"math"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
)

const (
	// maxTagsBytes bounds the list of tags in a task's row. A longer one stays in its event only.
	maxTagsBytes = 4096
	// maxExactInt is the largest integer that every JSON reader keeps exactly.
	maxExactInt = 1<<53 - 1
)

// TaskEvent is what one event says of its task. Absent values are zero.
type TaskEvent struct {
	Kind       string
	At         time.Time
	Name       string // data.task_name
	Queue      string
	Worker     string
	Priority   string
	ParentID   string
	RootID     string
	Args       []byte // JSON as it arrived, redacted
	Kwargs     []byte
	Sealed     []byte // see Task
	Tags       []byte
	Result     []byte
	Exception  *string
	Message    *string // of the exception, where the agent reports it beside the class; no column has it
	Traceback  *string
	RetryCount int // 0: not reported, as by all published agents
	RuntimeMS  *int64
	ETA        *time.Time
	ExpiresAt  *time.Time
	Order      Order
}

// Order says whether an event is the latest news of its task.
type Order uint8

// The orders. The task's history sets the last two where events come from several clocks.
const (
	ByTime Order = iota
	Current
	Outdated
)

// Fields says which groups of a task's columns an event wrote. It lets the store write no more than that.
type Fields uint16

// The groups of columns.
const (
	FieldState     Fields = 1 << iota // state
	FieldReceived                     // received_at, args, kwargs, sealed, tags, queue, name, parent_task_id, root_task_id, eta, expires_at
	FieldStarted                      // started_at, worker_name
	FieldFinished                     // finished_at
	FieldOutcome                      // result, runtime_ms
	FieldException                    // exception, traceback
	FieldRetry                        // retry_count
	FieldPriority                     // priority, priority_reported
	FieldHistory                      // history
)

// NewTask is the row an event creates when its task has none.
func NewTask(e TaskEvent) task.Task {
	t := task.Task{Name: task.UnknownName, State: task.Pending, Priority: task.DefaultPriority}
	if e.Name != "" {
		t.Name = e.Name
	}
	if e.Queue != "" {
		t.Queue = &e.Queue
	}
	return t
}

// ProjectTask applies an event to a task (agents D.6) and tells what it wrote. now bounds stored times that lie in
// the future.
//
// A terminal event beats a non-terminal state whatever the times, and never the other way round. Within a tier an event
// older than the latest stored time leaves the state alone. Everything but the state is written in any case; a value
// that the event does not carry leaves a known one in place, except where the event's kind clears it.
func ProjectTask(t task.Task, e TaskEvent, now time.Time) (task.Task, Fields) {
	var set Fields
	if next := task.StateOf(e.Kind); next != "" && taskMayMove(&t, next, &e, now) && t.State != next {
		t.State = next
		set |= FieldState
	}
	at := e.At
	switch e.Kind {
	case task.KindSent:
		set |= FieldReceived
		projectReceived(&t, &e)
	case task.KindReceived:
		t.ReceivedAt = &at
		set |= FieldReceived
		projectReceived(&t, &e)
	case task.KindStarted:
		t.StartedAt = &at
		set |= FieldStarted
		keepString(&t.WorkerName, e.Worker)
	case task.KindSucceeded:
		t.FinishedAt, t.Result, t.RuntimeMS, t.Exception, t.Traceback = &at, e.Result, e.RuntimeMS, nil, nil
		set |= FieldFinished | FieldOutcome | FieldException
	case task.KindFailed:
		t.FinishedAt, t.Exception, t.Traceback = &at, e.Exception, e.Traceback
		set |= FieldFinished | FieldException
	case task.KindRetried:
		t.RetryCount = cmp.Or(e.RetryCount, t.RetryCount+1)
		set |= FieldRetry
	case task.KindRevoked:
		t.FinishedAt = &at
		set |= FieldFinished
	}
	if e.Priority != "" && (e.Priority != t.Priority || !t.PriorityReported) {
		t.Priority, t.PriorityReported = e.Priority, true
		set |= FieldPriority
	}
	return t, set
}

func projectReceived(t *task.Task, e *TaskEvent) {
	if e.Name != "" && (task.IsName(e.Name, t.TaskID) || !task.IsName(t.Name, t.TaskID)) {
		t.Name = e.Name
	}
	keepString(&t.Queue, e.Queue)
	keepString(&t.ParentTaskID, e.ParentID)
	keepString(&t.RootTaskID, e.RootID)
	if e.Args != nil {
		t.Args = e.Args
	}
	if e.Kwargs != nil {
		t.Kwargs = e.Kwargs
	}
	if e.Args != nil || e.Kwargs != nil {
		t.Sealed = e.Sealed
	}
	if e.Tags != nil {
		t.Tags = e.Tags
	}
	if e.ETA != nil {
		t.ETA = e.ETA
	}
	if e.ExpiresAt != nil {
		t.ExpiresAt = e.ExpiresAt
	}
}

// keepString sets *p unless s is empty.
func keepString(p **string, s string) {
	if s != "" {
		*p = &s
	}
}

// taskMayMove is the precedence rule.
func taskMayMove(t *task.Task, next string, e *TaskEvent, now time.Time) bool {
	if from, to := task.Terminal(t.State), task.Terminal(next); from != to {
		return to
	}
	if e.Order != ByTime {
		return e.Order == Current
	}
	var latest time.Time
	for _, p := range [...]*time.Time{t.FinishedAt, t.StartedAt, t.ReceivedAt} {
		if p != nil {
			latest = clock.Later(latest, clock.Earlier(*p, now))
		}
	}
	return !e.At.Before(latest)
}

// readTaskEvent takes from an event's redacted data what the projection of its task needs.
func readTaskEvent(kind, taskID string, at time.Time, data rawjson.Value) TaskEvent {
	e := TaskEvent{Kind: kind, At: at}
	if taskID == "" || kind == task.KindUnknown {
		return e
	}
	describes := kind == task.KindSent || kind == task.KindReceived
	for key, v := range data.EachRawMember() {
		switch string(key) {
		case "task_name":
			e.Name, _ = v.Str()
			e.Name = truncate.Runes(e.Name, task.MaxTaskNameChars)
		case "queue":
			e.Queue = rowName(v)
		case "worker":
			e.Worker = rowName(v)
		case "priority":
			e.Priority = readPriority(v)
		case "parent_task_id":
			e.ParentID = relatedTask(v, taskID)
		case "root_task_id":
			e.RootID = relatedTask(v, taskID)
		case "args":
			e.Args = keepJSON(describes, v)
		case "kwargs":
			e.Kwargs = keepJSON(describes, v)
		case "eta":
			text, _ := v.Str()
			if at, ok := ParseTime(text); ok && describes {
				e.ETA = &at
			}
		case "expires":
			text, _ := v.Str()
			if at, ok := ParseTime(text); ok && describes {
				e.ExpiresAt = &at
			}
		case "tags":
			e.Tags = keepJSON(kind == task.KindReceived && v.Kind() == rawjson.Array && len(v.Raw()) <= maxTagsBytes, v)
		case "result":
			e.Result = keepJSON(kind == task.KindSucceeded, v)
		case "exception":
			e.Exception = failureText(kind == task.KindFailed, v, task.MaxFailureChars)
		case "exception_message":
			e.Message = failureText(kind == task.KindFailed, v, task.MaxFailureChars)
		case "traceback":
			e.Traceback = failureText(kind == task.KindFailed, v, task.MaxTracebackChars)
		case "retry_count":
			if n, ok := v.Int64(); ok && n >= 0 && n <= math.MaxInt32 {
				e.RetryCount = int(n)
			}
		case "runtime_ms":
			e.RuntimeMS = readMillis(v)
		}
	}
	if kind == task.KindFailed {
		e.clarifyFailure(taskID)
	}
	return e
}

func readPriority(v rawjson.Value) string {
	for _, p := range [...]string{"normal", "high", "low", "critical"} {
		if v.StrEqual(p) {
			return p
		}
	}
	return ""
}

func relatedTask(v rawjson.Value, taskID string) string {
	s, ok := boundedString(v, maxTaskIDChars)
	if !ok || s == taskID {
		return ""
	}
	return s
}

// keepJSON copies the bytes of a value; null and absent are nil.
func keepJSON(want bool, v rawjson.Value) []byte {
	if !want || v.IsAbsent() {
		return nil
	}
	return append([]byte(nil), v.Raw()...)
}

// failureText reads an exception or traceback. What is not a string is kept as its JSON text.
func failureText(want bool, v rawjson.Value, maxChars int) *string {
	if !want || v.IsAbsent() {
		return nil
	}
	s, ok := v.Str()
	if !ok {
		s = string(v.Raw())
	}
	s = truncate.Runes(s, maxChars)
	return &s
}

// readMillis reads a duration; agents send whole or fractional milliseconds.
func readMillis(v rawjson.Value) *int64 {
	f, ok := v.Float64()
	if !ok || f < 0 || f > maxExactInt {
		return nil
	}
	n := int64(math.Round(f))
	return &n
}
