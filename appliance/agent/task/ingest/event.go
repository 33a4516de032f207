package ingest

import (
	"crypto/rand"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
)

const (
	// maxEventBatch is how many events of one event_batch are read; the rest is left to the sender (agents D.3).
	maxEventBatch = 5000
	// maxEngineChars and maxTaskIDChars are the limits of agents D.4, in characters.
	maxEngineChars = 40
	maxTaskIDChars = 200
	// maxEventAge and MaxEventLead bound a believable occurred_at (agents D.5).
	maxEventAge = 400 * 24 * time.Hour
)

// knownKinds is the table of agents D.4. The values are the keys again, so that a stored kind never keeps the
// bytes of a frame alive.
var knownKinds = func() map[string]string {
	m := map[string]string{}
	for _, k := range []string{task.KindSent, task.KindReceived, task.KindStarted, task.KindSucceeded, task.KindFailed, task.KindRetried, task.KindRevoked,
		task.KindRejected, task.KindCancelled, "worker.online", task.KindWorkerOffline, "worker.heartbeat", "queue.depth_report", "schedule.run_started",
		"schedule.run_completed", "schedule.created", "schedule.updated", "schedule.deleted", "schedule.snapshot",
		task.KindUnknown} {
		m[k] = k
	}
	return m
}()

// NewEvent is an event that is ready to be stored.
type NewEvent struct {
	No         int64 // set by InsertEvents; positions are never given twice
	ID         uuid.UUID
	ProjectNo  int64
	AgentNo    int64
	TaskNo     int64 // 0: none
	Engine     string
	TaskID     string
	Kind       string
	OccurredAt time.Time // stored form: whole seconds for events with a task id
	// TimeReplaced tells that OccurredAt is ours: the sender's was unusable, so identity holds without it
	// (agents D.5).
	TimeReplaced bool
	Payload      string // JSON object, redacted
}

// ingestEvent is a decoded event: what is stored and what it says of tasks, workers and queues.
type ingestEvent struct {
	NewEvent
	known  bool // it applies to its task, which an event of an unknown kind does not
	task   TaskEvent
	at     time.Time      // occurred_at before truncation
	queue  string         // "" when absent or unusable
	wrk    string         // data.worker, likewise
	report *FailureReport // that it was made from
	own    string         // the worker whose connection brought it, where that is needed and known

	printedArgs, printedKwargs []byte // see Task
	hasArguments               bool   // of a Celery task, as values or as text
	hasUncheckedValues         bool   // arguments from Celery's agent that the sender may have hidden

	fromStream     bool // of Celery's own events
	hasSteps       bool // the Python module has added that steps of a workflow wait for it
	nameMayBeLabel bool // Celery's task-received has a shadow name in place of the registered one
	isLaterAttempt bool // as far as Celery's event says
	isLeftOver     bool // a start that names no worker, from the buffer of a dead process
	wasStale       bool // it had the time of the attempt before, which shows that it is of the same job
	sighting       history.Sighting
	verdict        verdict
}

// eventDecoder turns the events of one peer into rows. It is used by one goroutine; it holds scratch memory.
type eventDecoder struct {
	peer    agent.Peer
	project string // text of the project id, as identities spell it
	now     time.Time
	clock   clock.Clock // nil: always believed
	redact  *redact.Redactor
	scratch []byte
	name    []byte

	arguments *argument.Sealer

	fromStream  bool
	process     uint32
	newest      int64         // see streams
	clockOffset time.Duration // from the peer's clock to ours: an agent dates a frame when it sends it
}

func newEventDecoder(p agent.Peer, now time.Time, r *redact.Redactor) *eventDecoder {
	return &eventDecoder{peer: p, project: p.ProjectID.String(), now: now.UTC().Truncate(time.Microsecond), redact: r,
		process: history.ProcessOf(p)}
}

func (r *Router) newDecoder(p agent.Peer, now time.Time) *eventDecoder {
	d := newEventDecoder(p, now, r.redact)
	d.clock = r.opts.Clock
	d.arguments = r.opts.Arguments
	return d
}

// decode reads one event (agents D.5, steps 1 to 4). ok is false when the event is to be skipped.
func (d *eventDecoder) decode(v rawjson.Value) (ev ingestEvent, ok bool) {
	if v.Kind() != rawjson.Object {
		return ev, false
	}
	var id, kind, engine, taskID, occurred, data rawjson.Value
	for key, m := range v.EachRawMember() { // the last duplicate wins, as everywhere (agents C.3)
		switch string(key) {
		case "id":
			id = m
		case "kind":
			kind = m
		case "engine":
			engine = m
		case "task_id":
			taskID = m
		case "occurred_at":
			occurred = m
		case "data":
			data = m
		}
	}
	if ev.Engine, ok = boundedString(engine, maxEngineChars); !ok || ev.Engine == "" {
		return ev, false
	}
	if !taskID.IsAbsent() {
		if ev.TaskID, ok = boundedString(taskID, maxTaskIDChars); !ok {
			return ev, false
		}
	}
	kindText, _ := kind.Str()
	if kindText == "" {
		return ev, false
	}
	if ev.Kind, ok = knownKinds[kindText]; !ok {
		ev.Kind = task.KindUnknown
	}
	ev.known = ev.Kind != task.KindUnknown
	if ev.isStopped(data) {
		ev.Kind = task.KindRevoked
	}
	vanished := ev.isVanishedJob(data)
	if vanished {
		ev.Kind = task.KindUnknown
	}
	ev.ProjectNo, ev.AgentNo = d.peer.ProjectNo, d.peer.AgentNo
	d.when(&ev, occurred)
	agentID := d.identify(&ev, id)
	d.content(&ev, data)
	if vanished {
		ev.task.Kind = task.KindVanished
	}
	ev.undelayQueue()
	d.nameWorker(&ev)
	ev.fromStream = d.fromStream
	d.sight(&ev, agentID)
	return ev, true
}

// when settles occurred_at: an unusable time becomes now.
func (d *eventDecoder) when(ev *ingestEvent, v rawjson.Value) {
	text, _ := v.Str()
	at, ok := ParseTime(text)
	if !ok || at.Before(d.now.Add(-maxEventAge)) || at.After(d.now.Add(task.MaxEventLead)) || d.sharesWrongClock(at) {
		ev.at, ev.OccurredAt, ev.TimeReplaced = d.now, d.now, true
		return
	}
	ev.at, ev.OccurredAt = at, at
}

// sharesWrongClock reports whether a reported time is as far behind as the machine's clock. Retention would take it for old.
func (d *eventDecoder) sharesWrongClock(at time.Time) bool {
	return d.now.Sub(at) > date.MaxGap && date.Behind(d.clock)
}

// identify gives the event its identity (agents D.5 step 4), and returns the id that the agent gave it.
func (d *eventDecoder) identify(ev *ingestEvent, id rawjson.Value) (agentID uuid.UUID) {
	var valid bool
	if text, ok := id.Str(); ok {
		var err error
		agentID, err = uuid.Parse(text)
		valid = err == nil
	}
	b := append(d.name[:0], d.project...)
	switch {
	case ev.TaskID != "" && !(ev.TimeReplaced && valid):
		sec := ev.at.Unix() // floors: never before 1970, step 3 has replaced such times
		ev.OccurredAt = time.Unix(sec, 0).UTC()
		ev.ID = task.EventID(d.project, ev.TaskID, ev.Kind, sec)
	case valid:
		b = append(b, ':')
		b = append(b, agentID.String()...)
		ev.ID = task.NameUUID(b)
	default:
		_, _ = rand.Read(ev.ID[:]) // never fails: the runtime ends the process instead
		ev.ID[6] = ev.ID[6]&0x0f | 0x40
		ev.ID[8] = ev.ID[8]&0x3f | 0x80
	}
	d.name = b
	return agentID
}

// content redacts the event's data and reads what the projection needs from the redacted form.
func (d *eventDecoder) content(ev *ingestEvent, data rawjson.Value) {
	if data.Kind() != rawjson.Object {
		ev.Payload = "{}"
		ev.task = TaskEvent{Kind: ev.Kind, At: ev.at}
		return
	}
	out, changed := d.redact.AppendEvent(d.scratch[:0], data)
	d.scratch = out
	if !changed {
		ev.Payload = string(data.Raw())
		ev.read(data)
		return
	}
	masked, err := rawjson.Parse(out)
	if err != nil {
		// The redacted form is made from a valid one by replacing whole values: it cannot be malformed. Were it,
		// storing nothing is the safe answer.
		ev.Payload = "{}"
		ev.task = TaskEvent{Kind: ev.Kind, At: ev.at}
		return
	}
	defer masked.Release()
	ev.Payload = string(out)
	ev.read(masked.Root())
	d.sealArguments(ev, data)
}

// read takes from data what the projections need.
func (ev *ingestEvent) read(data rawjson.Value) {
	ev.task = readTaskEvent(ev.Kind, ev.TaskID, ev.at, data)
	ev.queue = rowName(data.Get("queue"))
	ev.wrk = rowName(data.Get("worker"))
	if ev.Engine != engine.Celery {
		return
	}
	args, kwargs := data.Get("args"), data.Get("kwargs")
	if ev.hasArguments = !args.IsAbsent() || !kwargs.IsAbsent(); hasValues(args.Raw()) || hasValues(kwargs.Raw()) {
		isChecked, _ := data.Get("arguments_checked").Bool()
		ev.hasUncheckedValues = !isChecked
	}
	if ev.Kind == task.KindReceived {
		ev.hasSteps, _ = data.Get("has_steps").Bool()
	}
}

// rowName returns a string that may name a worker or queue row, "" for everything else.
func rowName(v rawjson.Value) string {
	s, _ := boundedString(v, task.MaxRowNameChars)
	return s
}

// boundedString returns a string of at most max characters.
func boundedString(v rawjson.Value, max int) (string, bool) {
	s, ok := v.Str()
	if !ok || (len(s) > max && utf8.RuneCountInString(s) > max) {
		return "", false
	}
	return s, true
}

// sealArguments keeps an encrypted copy of arguments that would serve a retry but for a secret inside a string. A value under the
// name of a secret is never kept, because agents leave out most of those themselves.
func (d *eventDecoder) sealArguments(ev *ingestEvent, data rawjson.Value) {
	if ev.task.Args == nil || ev.task.Kwargs == nil || engine.Of(ev.Engine).Retry == engine.NoRetry {
		return
	}
	args, kwargs := data.Get("args"), data.Get("kwargs")
	if !task.WholeArguments(args.Raw(), kwargs.Raw()) || d.redact.HasSecretKey(args) || d.redact.HasSecretKey(kwargs) {
		return
	}
	shown := argument.Values{"args": ev.task.Args, "kwargs": ev.task.Kwargs}
	reported := argument.Values{"args": args.Raw(), "kwargs": kwargs.Raw()}
	ev.task.Sealed = d.arguments.Seal(d.peer.ProjectID, shown, reported)
}

// ParseTime reads an ISO 8601 time of an event (agents D.4). Without an offset it is UTC. A fraction beyond microseconds is cut.
func ParseTime(s string) (time.Time, bool) {
	t, err := input.Time(s)
	return t.Truncate(time.Microsecond), err == nil
}
