package task

import (
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

const (
	// A worker is offline when it has been silent for minSilence, and for missedHeartbeats of its intervals. Busy workers reach
	// that too, which is why an alert waits longer.
	minSilence       = 7 * time.Second
	missedHeartbeats = 3
	// maxSoloSilence bounds the silence of a worker that sends no heartbeats during its tasks.
	maxSoloSilence = time.Hour
	// eventsOffAfter is how long a task event may take after a heartbeat has counted the task.
	eventsOffAfter = 10 * time.Second
	// maxStreamWorkers bounds the workers whose heartbeats a subscription follows. Further ones are judged by when they were last seen.
	maxStreamWorkers = 10000
	// forgetWorkerAfter is when a subscription forgets a worker that has gone.
	forgetWorkerAfter = time.Hour
)

// streamWorker is what a subscription has heard of the process that has a worker's name.
type streamWorker struct {
	name      string
	pid       int64
	interval  time.Duration
	active    int64
	processed int64

	gone       agent.EndReason // "": it is online
	startedAt  time.Time       // zero: its start was not heard
	sentAt     time.Time       // of its latest worker event, by its own clock
	heardAt    time.Time
	heardSince time.Time // without a silence
	firstAt    time.Time // when the subscription first heard of its name; zero if that was from another process
	unsaved    bool
	namesakes  map[int64]*streamWorker // by pid

	idleAt         time.Time // of the latest heartbeat without a running task
	census         census
	isConcurrent   bool          // a heartbeat has counted a running task, so its pool is not solo
	longestSolo    time.Duration // its longest task during which it sent no heartbeat
	sharesName     bool          // set by stored
	isInSoloTask   bool          // see explainsSilence
	sendsEvents    bool
	unreportedFrom time.Time // when it first counted a task without having sent a task event
}

// allWorkersReport is false if a worker has counted a task without sending any task event.
func (s *Stream) allWorkersReport() bool {
	for _, w := range s.workers {
		if w.hasUnreportedTasks() {
			return false
		}
	}
	return true
}

// allWorkersReportedSince also considers the processes that have been replaced since the time.
func (s *Stream) allWorkersReportedSince(at time.Time) bool {
	return s.allWorkersReport() && s.unreportedUntil.Before(at)
}

func (w *streamWorker) hasUnreportedTasks() bool { return !w.sendsEvents && !w.unreportedFrom.IsZero() }

func (w *streamWorker) eventsOff() bool {
	return w.hasUnreportedTasks() && w.heardAt.Sub(w.unreportedFrom) >= eventsOffAfter
}

func (w *streamWorker) diesYoung(at time.Time) bool {
	return !w.startedAt.IsZero() && at.Sub(w.startedAt) < youngFor
}

// isOther reports whether the event comes from another process. A pid repeats in containers, but a new process counts its tasks anew.
func (w *streamWorker) isOther(e *Heard) bool {
	countsAnew := e.Processed != nil && (*e.Processed < w.processed || *e.Processed == 0 && e.Type == celeryevent.WorkerOnline)
	return e.PID != w.pid || countsAnew
}

func (s *Stream) workerEvent(e *Heard) []streamStep {
	w := s.workers[e.Hostname]
	switch {
	case utf8.RuneCountInString(e.Hostname) > maxRowNameChars:
		s.Skip(celeryevent.Skipped{celeryevent.BadHostname: 1})
		return nil
	case w == nil && len(s.workers) >= maxStreamWorkers:
		return nil
	case w != nil && w.gone == "" && w.hasNamesake(e):
		return s.namesakeEvent(w, e)
	case w != nil && w.gone == agent.EndNoHeartbeat && w.hasNamesake(e) && e.Type == celeryevent.WorkerHeartbeat:
		return s.namesakeResumes(w, e)
	case w == nil, w.isOther(e) && (w.gone != "" || e.Type == celeryevent.WorkerOnline):
		return s.newProcess(w, e)
	case e.PID != w.pid:
		return s.namesakeEvent(w, e)
	case w.isOther(e): // of two live processes with one name and pid, the newer one counts
		if e.Type != celeryevent.WorkerOffline {
			return nil
		}
		return []streamStep{s.remark(w.name, formerStopsMark)}
	case e.At.Before(w.sentAt): // from its buffer, after it had lost the broker
		return nil
	case w.gone == agent.EndShutdown && e.Type == celeryevent.WorkerHeartbeat && e.At.Sub(w.sentAt) < w.patience(): // gevent sends one more
		return s.count(w, e)
	}
	w.note(e)
	steps := s.count(w, e)
	if e.Type == celeryevent.WorkerOffline {
		return append(steps, s.stops(w)...)
	}
	if w.gone != "" {
		return append(s.resumes(w), steps...)
	}
	return steps
}

// MayOnlyBeBusy reports whether the worker's silence proves no death. Celery's events do not name the pool, and a solo worker never
// counts a running task.
func (w *Worker) MayOnlyBeBusy() bool {
	return w.ByStream && (w.OfflineReason == agent.EndNoHeartbeat || w.LeftInGap()) && w.ActiveTasks == 0
}

// WhyOffline explains the reason to a user.
func (w *Worker) WhyOffline() string {
	if w.MayOnlyBeBusy() {
		return w.OfflineReason.Text() + "; with `--pool solo` it may only be running a long task"
	}
	return w.OfflineReason.Text()
}

// patience is how long the worker may be silent. A solo pool sends nothing while a task runs. Where the broker does not show that
// task, only the worker's earlier ones tell this from a death.
func (w *streamWorker) patience() time.Duration {
	usual := max(minSilence, missedHeartbeats*w.interval)
	if w.isConcurrent || w.longestSolo < usual {
		return usual
	}
	return max(usual, min(longRunFactor*w.longestSolo, maxSoloSilence))
}

// noteSoloRun measures a task that has had no heartbeat since its start.
func (w *streamWorker) noteSoloRun(e *Heard) {
	if started, isOpen := w.census.open[e.TaskID]; isOpen && !w.sentAt.After(started) {
		w.longestSolo = max(w.longestSolo, e.At.Sub(started))
	}
}

// count marks the tasks that the event shows to have left the worker.
func (s *Stream) count(w *streamWorker, e *Heard) []streamStep {
	left := w.census.hear(&e.Event)
	if len(left) == 0 {
		return nil
	}
	slices.Sort(left)
	// Also with an agent, whose lists come once a minute and so miss the tasks of a worker's last minute.
	return []streamStep{s.remarkEvery([]string{w.name}, func(t *watchedTask, now time.Time) lossMark {
		if _, hasLeft := slices.BinarySearch(left, t.TaskID); hasLeft && t.mark.reason != notActive {
			return t.mark.missing(notActive, now)
		}
		return t.mark
	})}
}

func (w *streamWorker) note(e *Heard) {
	if e.Arrived.Sub(w.heardAt) >= w.patience() {
		w.heardSince = e.Arrived
	}
	w.sentAt, w.heardAt, w.unsaved = e.At, e.Arrived, true
	w.interval, w.active = e.Interval, optional.Value(e.Active)
	w.isConcurrent = w.isConcurrent || w.active > 0
	if e.Active != nil && w.active == 0 {
		w.idleAt = e.Arrived
	}
	if n := optional.Value(e.Processed); n > w.processed {
		w.processed = n
		if w.unreportedFrom.IsZero() {
			w.unreportedFrom = e.Arrived
		}
	}
}

// newProcess handles the first event that this subscription hears of a process. former is nil if it has heard none of that name.
func (s *Stream) newProcess(former *streamWorker, e *Heard) []streamStep {
	w := &streamWorker{name: e.Hostname, pid: e.PID, processed: optional.Value(e.Processed)}
	w.note(e)
	if former == nil {
		w.firstAt = e.Arrived
	} else if former.hasUnreportedTasks() {
		s.unreportedUntil = later(s.unreportedUntil, former.heardAt)
	}
	if former != nil && former.gone != agent.EndShutdown {
		s.ended.add(former)
	}
	s.workers[w.name] = w
	isFresh := e.Processed != nil && w.processed == 0
	if isFresh && e.Type == celeryevent.WorkerOnline {
		w.startedAt = e.Arrived
	}
	crashed := former != nil && former.gone == "" && former.diesYoung(e.Arrived)
	project, snapshot := s.peer.ProjectNo, *w.stored()
	var replaced *streamWorker
	if former != nil && former.gone == "" {
		replaced = former.stored()
	}
	w.succeed(former)
	steps := []streamStep{{change: func(tx *store.Tx) error {
		stored, err := selectBinding(tx, project, streamEngine, snapshot.name)
		if err != nil {
			return err
		}
		mark := resumeMark(stored.state == "offline")
		if former != nil || isFresh || stored.pid != nil && *stored.pid != snapshot.pid {
			mark = replaceMark
		}
		isNew := former != nil || !snapshot.startedAt.IsZero() || optional.Value(stored.pid) != snapshot.pid
		if isNew {
			tx.AfterCommit(func() { s.r.workerStarts.Store(project, snapshot.heardAt) })
		}
		if err := s.remark(snapshot.name, mark).change(tx); err != nil {
			return err
		}
		if replaced != nil {
			if err := setStreamWorkerGone(tx, project, replaced, agent.EndNoHeartbeat, crashed); err != nil {
				return err
			}
		}
		if err := setStreamWorkerOnline(tx, project, &snapshot); err != nil || !isNew {
			return err
		}
		return setStreamWorkerStart(tx, project, &snapshot)
	}}}
	if e.Type == celeryevent.WorkerOffline {
		return append(steps, s.stops(w)...)
	}
	return steps
}

// LastWorkerStart is when Celery's events last showed a new worker process in the project; zero if none since the server started.
func (r *Router) LastWorkerStart(projectNo int64) time.Time {
	stored, _ := r.workerStarts.Load(projectNo)
	at, _ := stored.(time.Time)
	return at
}

// stops handles the beginning of a shutdown. Its tasks run on, and no further heartbeat comes.
func (s *Stream) stops(w *streamWorker) []streamStep {
	w.gone = agent.EndShutdown
	s.beginShutdown(w)
	if steps := s.handOver(w, stoppingMark); steps != nil {
		return steps
	}
	snapshot := *w
	return []streamStep{
		{change: func(tx *store.Tx) error {
			return setStreamWorkerGone(tx, s.peer.ProjectNo, &snapshot, agent.EndShutdown, false)
		}},
		s.remark(w.name, stoppingMark),
	}
}

// resumes handles a process that was only paused, or had lost the broker.
func (s *Stream) resumes(w *streamWorker) []streamStep {
	mark := resumeMark(w.gone == agent.EndShutdown)
	w.gone = ""
	snapshot := *w.stored()
	return []streamStep{
		{change: func(tx *store.Tx) error { return setStreamWorkerResumed(tx, s.peer.ProjectNo, &snapshot) }},
		s.remark(w.name, mark),
	}
}

// workerIsBusy takes a task event as a sign of life, since a busy worker is late with its heartbeats.
func (s *Stream) workerIsBusy(e *Heard) []streamStep {
	s.noteInShutdown(e)
	w := s.workers[e.Hostname]
	if w == nil || e.Type == celeryevent.TaskSent {
		return nil
	}
	if e.PID != w.pid {
		return s.namesakeIsBusy(w.namesakes[e.PID], e)
	}
	w.noteSoloRun(e)
	steps := s.count(w, e)
	if w.gone == agent.EndShutdown {
		return steps
	}
	w.sendsEvents, w.heardAt, w.unsaved = true, e.Arrived, true
	if w.gone != "" {
		return append(s.resumes(w), steps...)
	}
	return steps
}

// silences finds the workers that had stopped sending by the time.
func (s *Stream) silences(at time.Time) (steps []streamStep) {
	maps.DeleteFunc(s.workers, func(_ string, w *streamWorker) bool { return w.gone != "" && at.Sub(w.heardAt) > forgetWorkerAfter })
	for _, w := range s.workers {
		if w.heardAt.After(at.Add(minSilence)) { // the clock was set back
			w.heardAt = at
		}
		steps = append(steps, s.namesakeSilences(w, at)...)
		if w.gone != "" || w.isInSoloTask || at.Sub(w.heardAt) < w.patience() {
			continue
		}
		steps = append(steps, s.loses(w, agent.EndNoHeartbeat)...)
	}
	return steps
}

// loses handles a process that has gone without a shutdown.
func (s *Stream) loses(w *streamWorker, why agent.EndReason) []streamStep {
	w.gone = why
	if steps := s.handOver(w, replaceMark); steps != nil {
		return steps
	}
	return []streamStep{{change: func(tx *store.Tx) error {
		return setStreamWorkerGone(tx, s.peer.ProjectNo, w, why, w.diesYoung(w.heardAt))
	}}}
}

// heartbeats stores what the online workers have said since the last time. A task that was started before its worker was idle has left it,
// also one from before the subscription, which no census knows.
func (s *Stream) heartbeats() (steps []streamStep) {
	idle := map[string]time.Time{}
	for _, w := range s.workers {
		if w.gone != "" || !w.unsaved {
			continue
		}
		snapshot := w.stored()
		if !snapshot.idleAt.IsZero() {
			idle[w.name] = snapshot.idleAt
		}
		w.unsaved = false
		steps = append(steps, streamStep{change: func(tx *store.Tx) error { return setStreamWorkerOnline(tx, s.peer.ProjectNo, snapshot) }})
	}
	if len(idle) == 0 {
		return steps
	}
	return append(steps, s.remarkAll(keysOf(idle), func(t *watchedTask, now time.Time) lossMark {
		if t.mark.reason == "" && t.updatedAt.Before(idle[t.Worker]) {
			return t.mark.missing(notActive, now)
		}
		return t.mark
	}))
}

// A marker returns the new mark of a started task.
type marker func(t *watchedTask, now time.Time) lossMark

// resumeMark takes back what followed from the silence of a process that is still there. Unless that may have announced a shutdown,
// the tasks of one are those of an earlier process.
func resumeMark(mayHaveStopped bool) marker {
	return func(t *watchedTask, _ time.Time) lossMark {
		if t.mark.reason == workerGone || t.mark.reason == workerStopping && mayHaveStopped {
			return lossMark{}
		}
		return t.mark
	}
}

// stoppingMark is for the tasks of a process that shuts down in order.
func stoppingMark(t *watchedTask, now time.Time) lossMark {
	if t.mark.reason == "" || t.mark.reason == workerGone && t.mark.lostAt.IsZero() {
		return t.mark.missing(workerStopping, now)
	}
	return t.mark
}

// replaceMark is for the tasks of an earlier process. That may still be finishing them, so they are never lost.
func replaceMark(t *watchedTask, now time.Time) lossMark {
	m := t.mark
	switch m.reason {
	case "":
		return m.missing(processReplaced, now)
	case workerGone:
		m.reason = processReplaced
	}
	return m
}

// formerStopsMark gives the tasks of an earlier process their time, once that turns out to be shutting down in order.
func formerStopsMark(t *watchedTask, now time.Time) lossMark {
	if t.mark.reason == processReplaced && t.mark.lostAt.IsZero() {
		return t.mark.missing(workerStopping, now)
	}
	return t.mark
}

func (s *Stream) remark(worker string, mark marker) streamStep {
	return s.remarkAll([]string{worker}, mark)
}

// remarkAll marks the started tasks of workers without an agent. An agent's connection and lists are the better evidence.
func (s *Stream) remarkAll(workers []string, mark marker) streamStep {
	return s.remarkEvery(workers, func(t *watchedTask, now time.Time) lossMark {
		if next := mark(t, now); next != t.mark && t.steps().restsOnStream() {
			return next
		}
		return t.mark
	})
}

func (s *Stream) remarkEvery(workers []string, mark marker) streamStep {
	return streamStep{change: func(tx *store.Tx) error {
		tasks, err := startedOn(tx, s.peer.ProjectNo, workers)
		if err != nil {
			return err
		}
		for i := range tasks {
			t := &tasks[i]
			next := mark(t, tx.Now())
			if next == t.mark {
				continue
			}
			if err := setLossMark(tx, t.no, next); err != nil {
				return err
			}
		}
		return nil
	}}
}
