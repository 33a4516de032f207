package task

import (
	"slices"
	"time"

	"signalbox/appliance/agent/engine"
)

// A task's history is what happened to it, each thing once: receipts, starts and ends. An attempt is a start with its end.
//
// The agent in every Celery worker reports the starts and ends of all workers. It dates them when it hears them, which may be
// minutes late, and sends no attempt number, so times cannot tell a copy from the next attempt. But no process hears anything twice:
// its second "retried on worker A" is the second one that happened there. A step therefore remembers which processes have reported
// it, and a report belongs to the first step of its kind and worker that its process has not reported yet. Each count is then the
// highest that any one process has seen, in whatever order the reports arrive.
//
// Celery's event stream is one more such process. It also hears receipts, dates everything at the source, and has gaps.
type history struct {
	steps []step // in order of arrival

	// Steps beyond maxSteps are only counted. horizon is when the last of them was heard; 0 while none was dropped.
	dropped stepCounts
	horizon int64

	seeded  bool // the task is older than histories, so replays of its earlier events cannot be recognised by their ids
	guessed bool // a step was added on evidence that is not certain
}

const (
	// maxSteps is 100 attempts. It bounds the row of a task that is retried for ever.
	maxSteps = 300
	// maxReports bounds the processes that a step remembers. Reports of further ones are all taken for copies.
	maxReports = 128
)

// stepKind is stored.
type stepKind uint8

const (
	stepReceived stepKind = iota + 1
	stepStarted
	stepRetried
	stepSucceeded
	stepFailed
	stepRevoked
)

// stepKindOf is 0 for the kinds of events that are no step.
func stepKindOf(kind string) stepKind {
	return stepKind(slices.Index(stepEvents[:], kind) + 1)
}

var stepEvents = [...]string{kindReceived, kindStarted, kindRetried, kindSucceeded, kindFailed, kindRevoked}

func (k stepKind) ends() bool     { return k >= stepRetried }
func (k stepKind) terminal() bool { return k >= stepSucceeded }

type step struct {
	kind    stepKind
	worker  string   // "": no report has named it
	heard   int64    // by the earliest reporter, in microseconds on the server's clock
	reports []report // at least one; the first is the one that was counted

	// Of an end: how the trends have counted it.
	runtimeMS int64
	unlabeled labels
	pending   *ingestEvent // added by this transaction and not counted yet
	// presumed is the worker whose counters include this end until a report names one.
	presumed string
}

// report is one event about a step. Process and event are hashes.
type report struct {
	process uint32
	event   uint32
	at      int64 // in microseconds on the process's clock
}

const (
	// soleReporter stands for all processes that report only what they did themselves: the agents of other engines, and Celery's
	// from inside a task, where it names no worker. Two of their reports are never copies of each other.
	soleReporter = 0
	// formerReporter made the steps that were seeded from a task's columns.
	formerReporter = 1
	// backendReporter is the result backend, which is asked for ends that no event has brought.
	backendReporter = 2
	// streamReporter is Celery's event stream, in all its subscriptions: none of them hears what another has heard.
	streamReporter = 3
	// moduleReporter is the Python module, which reports only failures.
	moduleReporter = 4
	// firstProcess is the least hash of a real process.
	firstProcess = 5
)

// sighting is an event as the history takes it.
type sighting struct {
	report
	kind   stepKind
	worker string
	heard  int64
	sender uint32 // the process, also where report has soleReporter
	celery bool
	stored bool // the log did not have an event of this identity

	// since is when the sender began, on the server's clock; 0: unknown. Over long-poll it is only when the session began.
	since       int64
	sinceIsWeak bool
	// backlog marks what is dated before that. An agent takes over the buffers of dead processes, so it may repeat itself there.
	backlog bool
}

type stepCounts struct{ receipts, starts, ends int }

func (c *stepCounts) add(k stepKind) {
	switch {
	case k == stepReceived:
		c.receipts++
	case k == stepStarted:
		c.starts++
	default:
		c.ends++
	}
}

func (c stepCounts) attempts() int { return max(c.starts, c.ends) }

func (h *history) counts() stepCounts {
	c := h.dropped
	for i := range h.steps {
		c.add(h.steps[i].kind)
	}
	return c
}

func (s *step) reportOf(process uint32) *report {
	for i := range s.reports {
		if s.reports[i].process == process {
			return &s.reports[i]
		}
	}
	return nil
}

// last returns the newest step that fits; nil when none does.
func (h *history) last(fits func(*step) bool) *step {
	for i := len(h.steps) - 1; i >= 0; i-- {
		if fits(&h.steps[i]) {
			return &h.steps[i]
		}
	}
	return nil
}

// dating is the report that gives a step its time, so that one worker with a wrong clock does not misdate the tasks of all others.
// The event stream has the time of the source. After it come the workers that took the task, and then the clock nearest to the server's.
// The counted report stays if it is within a second of that.
func (h *history) dating(s *step) *report {
	apart := func(a, b int64) int64 { return max(a-b, b-a) }
	took := func(r *report) bool {
		return h.last(func(s *step) bool { return s.kind == stepReceived && s.reportOf(r.process) != nil }) != nil
	}
	counted := &s.reports[0]
	best := counted
	for i := 1; i < len(s.reports) && counted.process != soleReporter && counted.process != backendReporter; i++ {
		r := &s.reports[i]
		if a, b := took(r), took(best); a && !b || a == b && apart(r.at, s.heard) < apart(best.at, s.heard) {
			best = r
		}
	}
	if source := s.reportOf(streamReporter); source != nil && counted.process != backendReporter {
		best = source
	}
	if apart(best.at, counted.at) <= time.Second.Microseconds() {
		return counted
	}
	return best
}

// startedOn is the worker of the last start that arrived before the step at index i; "" if there is none or it names none.
func (h *history) startedOn(i int) string {
	for i--; i >= 0; i-- {
		if h.steps[i].kind == stepStarted {
			return h.steps[i].worker
		}
	}
	return ""
}

// knows reports whether the event is a replay.
func (h *history) knows(event uint32) bool {
	return h.last(func(s *step) bool {
		return slices.ContainsFunc(s.reports, func(r report) bool { return r.event == event })
	}) != nil
}

// effect is what a sighting did to a history.
type effect struct {
	step    *step // nil: nothing changed. Valid until the next step is added
	added   bool  // it was no copy
	located bool  // it was the first to name the step's worker
	details bool  // it is the worker's first report of a reconciled end
}

func (h *history) record(in *sighting) effect {
	if in.process == backendReporter { // reconciliation reports only an end that the task does not have
		return h.add(in)
	}
	mayBeCopy := in.process != soleReporter || !in.stored
	if h.knows(in.event) || mayBeCopy && in.heard <= h.horizon {
		return effect{}
	}
	s, passedOver := h.match(in)
	if s == nil {
		s = h.reconciledEnd(in)
	}
	switch {
	case s != nil && len(s.reports) == maxReports:
		return effect{}
	case s != nil:
		located, details := s.worker == "" && in.worker != "", s.onlyReconciled()
		s.kind = in.kind
		if s.reports, s.heard = append(s.reports, in.report), min(s.heard, in.heard); located {
			s.worker = in.worker
		}
		return effect{step: s, located: located, details: details}
	case !h.admits(in):
		return effect{}
	}
	h.guessed = h.guessed || passedOver && in.sinceIsWeak
	return h.add(in)
}

func (h *history) add(in *sighting) effect {
	h.steps = append(h.steps, step{kind: in.kind, worker: in.worker, heard: in.heard, reports: []report{in.report}})
	return effect{step: &h.steps[len(h.steps)-1], added: true, located: in.worker != ""}
}

// match finds the step that a sighting is a copy of.
// A process that takes a task cannot have heard what happened before it began: a restarted worker under its old name runs a new attempt.
func (h *history) match(in *sighting) (found *step, passedOver bool) {
	if in.kind == stepReceived {
		return h.sameReceipt(in), false
	}
	if in.process == moduleReporter {
		return h.failureOf(in), false
	}
	received := h.last(func(s *step) bool { return s.kind == stepReceived }) != nil
	owns := !in.backlog && h.last(func(s *step) bool { return s.kind == stepReceived && s.reportOf(in.sender) != nil }) != nil
	for i := range h.steps {
		switch s := &h.steps[i]; {
		case s.kind != in.kind || s.reportOf(in.process) != nil || s.onlyReconciled():
		case in.worker != "" && s.worker != "" && s.worker != in.worker:
		case received && s.reports[0].process == formerReporter:
		case in.process == streamReporter && s.precedes(in):
		case in.process != streamReporter && owns && s.heard < in.since:
			passedOver = true
		case in.worker == "" || s.worker == in.worker:
			return s, false
		case found == nil:
			found = s // without a worker; a later one on the right worker is the better match
		}
	}
	return found, passedOver
}

// admits decides whether a sighting that matches no step is a new one.
func (h *history) admits(in *sighting) bool {
	if !in.stored && h.seeded || in.kind.ends() && h.endsTwice(in) {
		return false
	}
	// Where a process's own order proves nothing, each further attempt on a worker needs a receipt.
	unordered := in.process != soleReporter && in.process != moduleReporter && in.kind != stepReceived && (in.backlog || h.horizon != 0)
	if !unordered || h.last(func(s *step) bool { return s.kind == in.kind && s.worker == in.worker }) == nil {
		return true
	}
	c := h.counts()
	c.add(in.kind)
	if in.backlog && in.kind.terminal() || c.attempts() > c.receipts {
		return false
	}
	h.guessed = h.guessed || in.backlog
	return true
}

// endsTwice reports whether a process repeats an end without a new attempt before it. Celery does that at a hard time limit.
func (h *history) endsTwice(in *sighting) bool {
	var own stepCounts
	var last stepKind
	for i := range h.steps {
		if s := &h.steps[i]; s.kind != stepReceived && s.reportOf(in.process) != nil {
			own.add(s.kind)
			last = s.kind
		}
	}
	switch c := h.counts(); {
	case !in.celery || last != in.kind || in.process == moduleReporter:
		return false
	case in.kind == stepRetried: // retries without a delay overlap, so two ends can follow two starts
		return !in.stored && own.starts <= own.ends
	case in.kind == stepSucceeded && h.hasOpenRun(in): // copies of one message run side by side
		return false
	case in.process == soleReporter:
		return !in.stored || c.receipts > 0 && c.ends >= c.receipts
	}
	return !in.stored || own.starts > 0
}

// hasOpenRun reports whether the sighting's process has reported more starts than ends on its worker.
func (h *history) hasOpenRun(in *sighting) bool {
	var own stepCounts
	for i := range h.steps {
		s := &h.steps[i]
		if s.reportOf(in.process) != nil && (s.worker == in.worker || s.worker == "" || in.worker == "") {
			own.add(s.kind)
		}
	}
	return own.starts > own.ends
}

// isCurrent reports whether the step just added is the task's present state. It goes by counts where it can, because the steps
// come from different clocks.
func (h *history) isCurrent(added *step) bool {
	c, first := h.counts(), added.reports[0]
	overtaken := func(by func(*step) bool) bool {
		return h.last(func(s *step) bool { return s.heard > added.heard && by(s) }) != nil
	}
	switch added.kind {
	case stepReceived:
		return c.receipts > c.attempts() && !overtaken(func(s *step) bool { return s.kind == stepStarted })
	case stepStarted:
		return c.starts > c.ends || h.last(func(s *step) bool {
			own := s.reportOf(first.process)
			return s.kind.ends() && (own == nil || own.at > first.at)
		}) == nil
	case stepRetried:
		// The next attempt can start on another worker before this one's end is published.
		start := h.last(func(s *step) bool { return s.kind == stepStarted })
		return c.ends >= c.starts || start == nil || start.worker == added.worker
	}
	return !overtaken(func(s *step) bool { return s.kind.terminal() })
}

// trim drops the oldest steps beyond maxSteps.
func (h *history) trim() {
	for len(h.steps) > maxSteps {
		h.dropped.add(h.steps[0].kind)
		h.horizon, h.steps = max(h.horizon, h.steps[0].heard), h.steps[1:]
	}
}

// seedHistory stands in for the history of a task that was stored without one, so that late copies of its start and end are
// still recognised.
func seedHistory(engine string, t *Head) *history {
	h := &history{seeded: true, dropped: stepCounts{t.RetryCount, t.RetryCount, t.RetryCount}}
	by := report{process: soleReporter}
	if hasCopies(engine) {
		by.process = formerReporter
	}
	if t.StartedAt != nil && (t.State == Started || Terminal(t.State)) {
		by.at = t.StartedAt.UnixMicro()
		h.steps = append(h.steps, step{kind: stepStarted, worker: t.Worker, heard: by.at, reports: []report{by}})
	}
	if kind := slices.IndexFunc(stepEvents[:], func(kind string) bool { return taskStateOf(kind) == t.State }); Terminal(t.State) && t.FinishedAt != nil {
		by.at = t.FinishedAt.UnixMicro()
		h.steps = append(h.steps, step{kind: stepKind(kind + 1), worker: t.Worker, heard: by.at, reports: []report{by}, runtimeMS: -1})
	}
	return h
}

// hasCopies reports whether several agents of the engine report the same start or end.
func hasCopies(name string) bool { return engine.Of(name).Worker == engine.NamedByAll }
