package task

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/trend"
)

// processOf is the hash under which histories know a peer.
func processOf(p agent.Peer) uint32 {
	name := p.Worker
	if p.Transport == agent.LongPoll {
		name = p.Session
	}
	return max(crc32.ChecksumIEEE(binary.AppendVarint([]byte(name), p.AgentNo)), firstProcess)
}

// sight prepares an event for its task's history. id is the one that the agent gave it, if any.
func (d *eventDecoder) sight(ev *ingestEvent, id uuid.UUID) {
	s := &ev.sighting
	if s.kind = stepKindOf(ev.Kind); s.kind == 0 || ev.TaskID == "" {
		return
	}
	// The identity alone would merge two attempts within one second, and the id alone the events of a client that reuses it.
	d.name = append(append(d.name[:0], ev.ID[:]...), id[:]...)
	s.event, s.worker, s.sender = crc32.ChecksumIEEE(d.name), ev.wrk, d.process
	s.at, s.heard = ev.at.UnixMicro(), ev.at.UnixMicro()
	if s.celery = hasCopies(ev.Engine); !s.celery {
		return
	}
	if ev.fromStream {
		s.process, s.sender = streamReporter, streamReporter
		s.heard, s.since = d.now.UnixMicro(), d.peer.SessionStartedAt.UnixMicro()
		return
	}
	if s.kind == stepReceived || s.worker != "" {
		s.process = d.process
	}
	if !ev.TimeReplaced {
		s.heard += d.clockOffset.Microseconds()
	}
	switch p := &d.peer; {
	case !p.ProcessStartedAt.IsZero():
		s.since, s.backlog = p.ProcessStartedAt.Add(d.clockOffset).UnixMicro(), ev.at.Before(p.ProcessStartedAt)
	case !p.SessionStartedAt.IsZero():
		s.since, s.sinceIsWeak = p.SessionStartedAt.UnixMicro(), true
		s.backlog = s.heard < s.since
	}
	if s.kind != stepReceived && s.worker != "" && !ev.TimeReplaced {
		d.checkOrder(s)
	}
}

// verdict is what an event turned out to be, once its task's history had seen it.
type verdict struct {
	happened bool // it is no copy
	tallied  bool // it counts for the worker that it names
	ended    bool // it ends the attempt below
	attempt  trend.Attempt
	// implied is the retry that a start shows, where the agent reports none. It is not stored.
	implied *ingestEvent
	// joined marks an agent's report of a receipt that the event stream has reported first.
	joined bool
	// isLatest marks the first copy of a FailureReport that is of the task's latest failure.
	isLatest bool
}

// project applies an event to its task.
func (w *ingest) project(row *taskRow, ev *ingestEvent) {
	row.events = append(row.events, ev)
	w.renewRetriedJob(row, ev)
	retry := row.retryBefore(ev)
	if retry != nil {
		w.advance(row, retry)
	}
	w.advance(row, ev)
	ev.verdict.implied = retry
}

// retryBefore returns the end of the attempt that a start follows, if the engine's agent is silent about retries; otherwise nil.
func (row *taskRow) retryBefore(start *ingestEvent) *ingestEvent {
	if start.sighting.kind != stepStarted || engine.Of(start.Engine).ReportsRetries {
		return nil
	}
	if row.task.State == Unknown && !start.wasStale { // the last run may have succeeded, and this is a new job under its id
		return nil
	}
	h := row.history()
	if c := h.counts(); c.starts <= c.ends || h.knows(start.sighting.event) || h.seeded && start.No == 0 {
		return nil
	}
	retry := &ingestEvent{NewEvent: start.NewEvent, known: true, at: start.at, queue: start.queue, wrk: h.startedOn(len(h.steps))}
	retry.Kind = kindRetried
	retry.task = TaskEvent{Kind: kindRetried, At: start.at}
	retry.sighting = start.sighting
	retry.sighting.kind, retry.sighting.worker, retry.sighting.event = stepRetried, retry.wrk, ^start.sighting.event
	return retry
}

func (w *ingest) advance(row *taskRow, ev *ingestEvent) {
	if ev.fromStream {
		row.yieldToBetterReports(ev)
	}
	ev.sighting.stored, ev.task.Order = ev.No != 0, ByTime
	ev.verdict = verdict{happened: true, tallied: true}
	if ev.sighting.kind != 0 {
		e := row.history().record(&ev.sighting)
		ev.verdict = verdict{happened: e.added, tallied: e.located}
		if e.step != nil {
			row.set |= FieldHistory
			row.follow(e, ev)
		}
		if ev.report != nil && e.step != nil && row.log.last(func(s *step) bool { return s.kind == stepFailed && s.heard > e.step.heard }) == nil {
			ev.verdict.isLatest = true
			row.describe(ev.report)
		}
		if e.details && e.step == row.log.last(func(s *step) bool { return s.kind.ends() }) {
			row.addDetails(e.step, ev)
		} else if e.step != nil && !e.added {
			row.complete(e.step, ev)
		}
	}
	if ev.verdict.happened {
		var set Fields
		row.task, set = ProjectTask(row.task, ev.task, w.now)
		row.set |= set
	}
	// Also by a copy: a task that expires has no receipt, and only one report of its end has its name.
	// A registered name in Celery's events replaces a label.
	t := &row.task
	if isTaskName(ev.task.Name, t.TaskID) && (!isTaskName(t.Name, t.TaskID) || ev.fromStream && !ev.nameMayBeLabel && t.Name != ev.task.Name) {
		t.Name, row.set = ev.task.Name, row.set|FieldReceived|FieldHistory
	}
}

// yieldToBetterReports keeps one of Celery's events from replacing an agent's arguments, or a registered name by a label.
func (row *taskRow) yieldToBetterReports(ev *ingestEvent) {
	h, t := row.history(), &row.task
	if h.hasAgentReceipt() && (ev.task.Args != nil || ev.task.Kwargs != nil) {
		ev.printedArgs, ev.printedKwargs, ev.task.Args, ev.task.Kwargs = ev.task.Args, ev.task.Kwargs, nil, nil
	}
	if ev.printedArgs != nil || ev.printedKwargs != nil {
		t.printedArgs, t.printedKwargs, row.set = ev.printedArgs, ev.printedKwargs, row.set|FieldReceived
	}
	// A second receipt of a first attempt can be of another task, because replace() keeps the id.
	isNewTask := !ev.isLaterAttempt && t.ReceivedAt != nil && !h.hasAgentReceipt()
	if ev.nameMayBeLabel && isTaskName(t.Name, t.TaskID) && !isNewTask {
		ev.task.Name = ""
	}
}

// complete adds what a copy knows better. Only an agent has a task's queue and exact arguments, and only the stream its ETA, its
// expiry and the whole traceback.
func (row *taskRow) complete(s *step, ev *ingestEvent) {
	t := &row.task
	switch {
	case s.kind == stepReceived:
		var set Fields
		details := ev.task
		details.Kind = kindSent // which describes the task, and leaves its state and times alone
		*t, set = ProjectTask(*t, details, details.At)
		row.set |= set
		ev.verdict.joined = !ev.fromStream
	case ev.fromStream && s.kind == stepFailed && t.State == Failure && s == row.log.last(func(s *step) bool { return s.kind.ends() }):
		t.Exception, t.Traceback = ev.task.Exception, ev.task.Traceback
		row.set |= FieldException
	}
}

// follow takes from the history what the projection cannot know from one event.
func (row *taskRow) follow(e effect, ev *ingestEvent) {
	h, s, t := row.log, e.step, &row.task
	start := h.last(func(s *step) bool { return s.kind == stepStarted })
	if !e.added {
		if e.located && s == start {
			t.WorkerName, row.set = &ev.wrk, row.set|FieldStarted
		}
		row.redate(s, start)
		return
	}
	if hasCopies(t.Engine) {
		if s.kind == stepStarted && s.worker == "" {
			ev.task.Worker = h.workerOfNamelessStart(ev)
		}
		if ev.task.Order = Outdated; h.isCurrent(s) {
			ev.task.Order = Current
		}
		if s.kind.terminal() {
			row.dateStart(start, ev.sighting.process)
		}
	}
	if s.onlyReconciled() {
		ev.task.Order = Current
	}
	if s.kind.ends() {
		s.pending, s.runtimeMS = ev, runtimeMS(t, ev)
	}
}

// redate lets a copy correct the time of the task, if the step is its last start or end.
func (row *taskRow) redate(s, start *step) {
	t, r := &row.task, row.log.dating(s)
	if s.kind.terminal() && t.FinishedAt != nil && slices.ContainsFunc(s.reports, func(o report) bool { return o.at != r.at && o.at == t.FinishedAt.UnixMicro() }) {
		t.FinishedAt, row.set = new(time.UnixMicro(r.at).UTC()), row.set|FieldFinished
		row.dateStart(start, r.process)
	} else if s == start && !Terminal(t.State) {
		row.dateStart(start, r.process)
	}
}

// dateStart takes the start's time from the process that dates the end, so that their difference is the run time.
func (row *taskRow) dateStart(start *step, process uint32) {
	if start == nil {
		return
	}
	if own, t := start.reportOf(process), &row.task; own != nil && (t.StartedAt == nil || t.StartedAt.UnixMicro() != own.at) {
		t.StartedAt, row.set = new(time.UnixMicro(own.at).UTC()), row.set|FieldStarted
	}
}

// runtimeMS is what the event reports, else the time since the task started. Trends time finished runs only.
func runtimeMS(t *Task, ev *ingestEvent) int64 {
	switch {
	case ev.Kind == kindRetried:
	case ev.task.RuntimeMS != nil:
		return *ev.task.RuntimeMS
	case t.StartedAt != nil && !ev.TimeReplaced && !ev.at.Before(*t.StartedAt):
		return ev.at.Sub(*t.StartedAt).Milliseconds()
	}
	return trend.Unknown
}

// labels is a set of the names that the trends count an attempt under. It is stored.
type labels uint8

const (
	labelTask labels = 1 << iota
	labelQueue
	labelWorker
)

func missingLabels(a *trend.Attempt) labels {
	return labels(flagIf(a.Task == "", byte(labelTask)) | flagIf(a.Queue == "", byte(labelQueue)) | flagIf(a.Worker == "", byte(labelWorker)))
}

var outcomes = [stepRevoked + 1]trend.Outcome{stepRetried: trend.Retried, stepSucceeded: trend.Succeeded, stepFailed: trend.Failed}

// settle names the attempts that ended, after all of the transaction's events: most agents send name and queue in other events than
// the last. Attempts that were counted without a name get it now.
func (row *taskRow) settle() {
	if row.set&FieldHistory == 0 && !row.isNew {
		return
	}
	h, now := row.history(), row.head()
	name := firstTaskName(row.task.TaskID, now.Name)
	for i := range h.steps {
		s := &h.steps[i]
		if s.presumed != "" && s.worker != "" { // the report that named the worker is counted instead
			row.presumed = append(row.presumed, workerEnd{worker: rowKey{row.task.Engine, s.presumed}, kind: s.kind, n: -1})
			s.presumed = ""
		}
		if s.pending == nil && s.unlabeled == 0 {
			continue
		}
		a := trend.Attempt{At: time.UnixMicro(s.reports[0].at), Outcome: outcomes[s.kind], RuntimeMS: s.runtimeMS, Task: name,
			Engine: row.task.Engine, Queue: now.Queue, Worker: cmp.Or(s.worker, h.startedOn(i), now.Worker)}
		if s.worker == "" && s.presumed == "" && a.Worker != "" {
			s.presumed = a.Worker
			row.presumed = append(row.presumed, workerEnd{rowKey{a.Engine, a.Worker}, s.kind, 1, row.task.TaskID, a.At})
		}
		if ev := s.pending; ev != nil {
			a.Task, a.Queue = firstTaskName(ev.TaskID, name, ev.task.Name), cmp.Or(a.Queue, ev.queue)
			ev.verdict.ended, ev.verdict.attempt = true, a
			s.pending, s.unlabeled = nil, missingLabels(&a)
		} else if learned := s.unlabeled &^ missingLabels(&a); learned != 0 {
			row.labeled = append(row.labeled, labeledAttempt{a, learned})
			s.unlabeled &^= learned
		}
	}
	row.adoptWorkerOfEnd(now.Worker)
	h.trim()
	row.task.history = h.encode()
}

type labeledAttempt struct {
	trend.Attempt
	learned labels
}

// count passes on what the events of written tasks turned out to be.
func (w *ingest) count() error {
	var failed []FailedTask
	for _, ev := range w.applied {
		if ev.verdict.implied != nil {
			w.applied = append(w.applied, ev.verdict.implied)
		}
	}
	for _, ev := range w.applied {
		if ev.verdict.joined && ev.No == 0 {
			if err := replaceStreamEvent(w.tx, &ev.NewEvent); err != nil {
				return err
			}
		}
		if ev.verdict.tallied {
			if ev.No == 0 { // the stored event of that second may name another worker
				w.touch(ev)
			}
			w.tally(workerEnd{rowKey{ev.Engine, ev.wrk}, stepKindOf(ev.Kind), 1, ev.TaskID, ev.at})
		}
		if !ev.verdict.ended {
			continue
		}
		a := &ev.verdict.attempt
		if w.r.trends && a.Outcome != 0 {
			trend.JournalOf(w.tx, ev.ProjectNo).Ended(*a)
		}
		if ev.sighting.kind.terminal() {
			w.noteEnd(ev, a.Task)
		}
		if ev.Kind == kindFailed && w.r.failed != nil {
			f := failedTask(ev, a.Task, w.g.peer.ProjectID, w.now)
			if f.EventNo == 0 { // an event of the same second stands for it in the log
				var err error
				if f.EventNo, err = eventNo(w.tx, &ev.NewEvent); err != nil {
					return err
				}
			}
			failed = append(failed, f)
		}
	}
	w.applied = w.applied[:0]
	for _, row := range w.order {
		for _, a := range row.labeled {
			w.countLabels(a)
		}
		for _, end := range row.presumed {
			w.tally(end)
		}
	}
	if err := w.tellLateNames(); err != nil || len(failed) == 0 {
		return err
	}
	return w.r.failed(w.tx, failed)
}

func (w *ingest) countLabels(a labeledAttempt) {
	for i, by := range [...]trend.Dimension{trend.ByTask, trend.ByQueue, trend.ByWorker} {
		if w.r.trends && a.Outcome != 0 && a.learned&(1<<i) != 0 {
			trend.JournalOf(w.tx, w.g.peer.ProjectNo).Named(a.Attempt, by)
		}
	}
}
