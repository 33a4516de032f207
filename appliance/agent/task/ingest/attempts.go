package ingest

import (
	"cmp"
	"hash/crc32"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/trend"
)

// sight prepares an event for its task's history. id is the one that the agent gave it, if any.
func (d *eventDecoder) sight(ev *ingestEvent, id uuid.UUID) {
	s := &ev.sighting
	if s.Kind = history.KindOf(ev.Kind); s.Kind == 0 || ev.TaskID == "" {
		return
	}
	// The identity alone would merge two attempts within one second, and the id alone the events of a client that reuses it.
	d.name = append(append(d.name[:0], ev.ID[:]...), id[:]...)
	s.Event, s.Worker, s.Sender = crc32.ChecksumIEEE(d.name), ev.wrk, d.process
	s.At, s.Heard = ev.at.UnixMicro(), ev.at.UnixMicro()
	if s.Celery = history.HasCopies(ev.Engine); !s.Celery {
		return
	}
	if ev.fromStream {
		s.Process, s.Sender = history.StreamReporter, history.StreamReporter
		s.Heard, s.Since = d.now.UnixMicro(), d.peer.SessionStartedAt.UnixMicro()
		return
	}
	if s.Kind == history.Received || s.Worker != "" {
		s.Process = d.process
	}
	if !ev.TimeReplaced {
		s.Heard += d.clockOffset.Microseconds()
	}
	switch p := &d.peer; {
	case !p.ProcessStartedAt.IsZero():
		s.Since, s.Backlog = p.ProcessStartedAt.Add(d.clockOffset).UnixMicro(), ev.at.Before(p.ProcessStartedAt)
	case !p.SessionStartedAt.IsZero():
		s.Since, s.SinceIsWeak = p.SessionStartedAt.UnixMicro(), true
		s.Backlog = s.Heard < s.Since
	}
	if s.Kind != history.Received && s.Worker != "" && !ev.TimeReplaced {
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
func (w *batch) project(row *taskRow, ev *ingestEvent) {
	row.events = append(row.events, ev)
	w.renewRetriedJob(row, ev)
	implied := row.retryBefore(ev)
	if implied != nil {
		w.advance(row, implied)
	}
	w.advance(row, ev)
	ev.verdict.implied = implied
}

// retryBefore returns the end of the attempt that a start follows, if the engine's agent is silent about retries; otherwise nil.
func (row *taskRow) retryBefore(start *ingestEvent) *ingestEvent {
	if start.sighting.Kind != history.Started || engine.Of(start.Engine).ReportsRetries {
		return nil
	}
	if row.task.State == task.Unknown && !start.wasStale { // the last run may have succeeded, and this is a new job under its id
		return nil
	}
	h := row.history()
	if c := h.Counts(); c.Starts <= c.Ends || h.Knows(start.sighting.Event) || h.Seeded && start.No == 0 {
		return nil
	}
	implied := &ingestEvent{NewEvent: start.NewEvent, known: true, at: start.at, queue: start.queue, wrk: h.StartedOn(len(h.Steps))}
	implied.Kind = task.KindRetried
	implied.task = TaskEvent{Kind: task.KindRetried, At: start.at}
	implied.sighting = start.sighting
	implied.sighting.Kind, implied.sighting.Worker, implied.sighting.Event = history.Retried, implied.wrk, ^start.sighting.Event
	return implied
}

func (w *batch) advance(row *taskRow, ev *ingestEvent) {
	if ev.fromStream {
		row.yieldToBetterReports(ev)
	}
	ev.sighting.Stored, ev.task.Order = ev.No != 0, ByTime
	ev.verdict = verdict{happened: true, tallied: true}
	if ev.sighting.Kind != 0 {
		e := row.history().Record(&ev.sighting)
		ev.verdict = verdict{happened: e.Added, tallied: e.Located}
		if e.Step != nil {
			row.set |= FieldHistory
			row.follow(e, ev)
		}
		if ev.report != nil && e.Step != nil && row.log.Last(func(s *history.Step) bool { return s.Kind == history.Failed && s.Heard > e.Step.Heard }) == nil {
			ev.verdict.isLatest = true
			row.describe(ev.report)
		}
		if e.Details && e.Step == row.log.Last(func(s *history.Step) bool { return s.Kind.Ends() }) {
			row.addDetails(e.Step, ev)
		} else if e.Step != nil && !e.Added {
			row.complete(e.Step, ev)
		}
	}
	if ev.verdict.happened {
		row.project(ev.task, w.now)
	}
	// Also by a copy: a task that expires has no receipt, and only one report of its end has its name.
	// A registered name in Celery's events replaces a label.
	t := &row.task
	if task.IsName(ev.task.Name, t.TaskID) && (!task.IsName(t.Name, t.TaskID) || ev.fromStream && !ev.nameMayBeLabel && t.Name != ev.task.Name) {
		t.Name, row.set = ev.task.Name, row.set|FieldReceived|FieldHistory
	}
}

// yieldToBetterReports keeps one of Celery's events from replacing an agent's arguments, or a registered name by a label.
func (row *taskRow) yieldToBetterReports(ev *ingestEvent) {
	h, t := row.history(), &row.task
	if h.HasAgentReceipt() && (ev.task.Args != nil || ev.task.Kwargs != nil) {
		ev.printedArgs, ev.printedKwargs, ev.task.Args, ev.task.Kwargs = ev.task.Args, ev.task.Kwargs, nil, nil
	}
	if ev.printedArgs != nil || ev.printedKwargs != nil {
		t.PrintedArgs, t.PrintedKwargs, row.set = ev.printedArgs, ev.printedKwargs, row.set|FieldReceived
	}
	// A second receipt of a first attempt can be of another task, because replace() keeps the id.
	isNewTask := !ev.isLaterAttempt && t.ReceivedAt != nil && !h.HasAgentReceipt()
	if ev.nameMayBeLabel && task.IsName(t.Name, t.TaskID) && !isNewTask {
		ev.task.Name = ""
	}
}

// complete adds what a copy knows better. Only an agent has a task's queue and exact arguments, and only the stream its ETA, its
// expiry and the whole traceback.
func (row *taskRow) complete(s *history.Step, ev *ingestEvent) {
	t := &row.task
	switch {
	case s.Kind == history.Received:
		details := ev.task
		details.Kind = task.KindSent // which describes the task, and leaves its state and times alone
		row.project(details, details.At)
		ev.verdict.joined = !ev.fromStream
	case ev.fromStream && s.Kind == history.Failed && t.State == task.Failure && s == row.log.Last(func(s *history.Step) bool { return s.Kind.Ends() }):
		t.Exception, t.Traceback = ev.task.Exception, ev.task.Traceback
		row.set |= FieldException
	}
}

// follow takes from the history what the projection cannot know from one event.
func (row *taskRow) follow(e history.Effect, ev *ingestEvent) {
	h, s, t := row.log, e.Step, &row.task
	start := h.Last(func(s *history.Step) bool { return s.Kind == history.Started })
	if !e.Added {
		if e.Located && s == start {
			t.WorkerName, row.set = &ev.wrk, row.set|FieldStarted
		}
		row.redate(s, start)
		return
	}
	if history.HasCopies(t.Engine) {
		if s.Kind == history.Started && s.Worker == "" {
			ev.task.Worker = workerOfNamelessStart(h, ev)
		}
		if ev.task.Order = Outdated; h.IsCurrent(s) {
			ev.task.Order = Current
		}
		if s.Kind.Terminal() {
			row.dateStart(start, ev.sighting.Process)
		}
	}
	if s.OnlyReconciled() {
		ev.task.Order = Current
	}
	if s.Kind.Ends() {
		s.IsUncounted, s.RuntimeMS, row.ends = true, runtimeMS(t, ev), append(row.ends, ev)
	}
}

// redate lets a copy correct the time of the task, if the step is its last start or end.
func (row *taskRow) redate(s, start *history.Step) {
	t, r := &row.task, row.log.Dating(s)
	if s.Kind.Terminal() && t.FinishedAt != nil && slices.ContainsFunc(s.Reports, func(o history.Report) bool { return o.At != r.At && o.At == t.FinishedAt.UnixMicro() }) {
		t.FinishedAt, row.set = new(time.UnixMicro(r.At).UTC()), row.set|FieldFinished
		row.dateStart(start, r.Process)
	} else if s == start && !task.Terminal(t.State) {
		row.dateStart(start, r.Process)
	}
}

// dateStart takes the start's time from the process that dates the end, so that their difference is the run time.
func (row *taskRow) dateStart(start *history.Step, process uint32) {
	if start == nil {
		return
	}
	if own, t := start.ReportOf(process), &row.task; own != nil && (t.StartedAt == nil || t.StartedAt.UnixMicro() != own.At) {
		t.StartedAt, row.set = new(time.UnixMicro(own.At).UTC()), row.set|FieldStarted
	}
}

// RuntimeMS is what the event reports, else the time since the task started. Trends time finished runs only.
func runtimeMS(t *task.Task, ev *ingestEvent) int64 {
	switch {
	case ev.Kind == task.KindRetried:
	case ev.task.RuntimeMS != nil:
		return *ev.task.RuntimeMS
	case t.StartedAt != nil && !ev.TimeReplaced && !ev.at.Before(*t.StartedAt):
		return ev.at.Sub(*t.StartedAt).Milliseconds()
	}
	return trend.Unknown
}

var outcomes = [history.Revoked + 1]trend.Outcome{history.Retried: trend.Retried, history.Succeeded: trend.Succeeded, history.Failed: trend.Failed}

// settle names the attempts that ended, after all of the transaction's events: most agents send name and queue in other events than
// the last. Attempts that were counted without a name get it now.
func (row *taskRow) settle() {
	if row.set&FieldHistory == 0 && !row.isNew {
		return
	}
	h, now := row.history(), row.head()
	name := task.FirstName(row.task.TaskID, now.Name)
	for i := range h.Steps {
		s := &h.Steps[i]
		if s.Presumed != "" && s.Worker != "" { // the report that named the worker is counted instead
			row.presumed = append(row.presumed, workerEnd{worker: task.NameKey{Engine: row.task.Engine, Name: s.Presumed}, kind: s.Kind, n: -1})
			s.Presumed = ""
		}
		if !s.IsUncounted && s.Unlabeled == 0 {
			continue
		}
		a := trend.Attempt{At: time.UnixMicro(s.Reports[0].At), Outcome: outcomes[s.Kind], RuntimeMS: s.RuntimeMS, Task: name,
			Engine: row.task.Engine, Queue: now.Queue, Worker: cmp.Or(s.Worker, h.StartedOn(i), now.Worker)}
		if s.Worker == "" && s.Presumed == "" && a.Worker != "" {
			s.Presumed = a.Worker
			row.presumed = append(row.presumed, workerEnd{task.NameKey{Engine: a.Engine, Name: a.Worker}, s.Kind, 1, row.task.TaskID, a.At})
		}
		if s.IsUncounted {
			ev := row.ends[0]
			a.Task, a.Queue = task.FirstName(ev.TaskID, name, ev.task.Name), cmp.Or(a.Queue, ev.queue)
			ev.verdict.ended, ev.verdict.attempt = true, a
			s.IsUncounted, s.Unlabeled, row.ends = false, history.MissingLabels(&a), row.ends[1:]
		} else if learned := s.Unlabeled &^ history.MissingLabels(&a); learned != 0 {
			row.labeled = append(row.labeled, labeledAttempt{a, learned})
			s.Unlabeled &^= learned
		}
	}
	row.adoptWorkerOfEnd(now.Worker)
	h.Trim()
	row.task.History = h.Encode()
}

type labeledAttempt struct {
	trend.Attempt
	learned history.Labels
}

// count passes on what the events of written tasks turned out to be.
func (w *batch) count() error {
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
			w.tally(workerEnd{task.NameKey{Engine: ev.Engine, Name: ev.wrk}, history.KindOf(ev.Kind), 1, ev.TaskID, ev.at})
		}
		if !ev.verdict.ended {
			continue
		}
		a := &ev.verdict.attempt
		if w.r.opts.Trends && a.Outcome != 0 {
			trend.JournalOf(w.tx, ev.ProjectNo).Ended(*a)
		}
		if ev.sighting.Kind.Terminal() {
			w.noteEnd(ev, a.Task)
		}
		if ev.Kind == task.KindFailed && w.r.opts.OnFailure != nil {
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
	return w.r.opts.OnFailure(w.tx, failed)
}

func (w *batch) countLabels(a labeledAttempt) {
	for i, by := range [...]trend.Dimension{trend.ByTask, trend.ByQueue, trend.ByWorker} {
		if w.r.opts.Trends && a.Outcome != 0 && a.learned&(1<<i) != 0 {
			trend.JournalOf(w.tx, w.g.peer.ProjectNo).Named(a.Attempt, by)
		}
	}
}
