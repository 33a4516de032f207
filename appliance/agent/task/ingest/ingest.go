package ingest

import (
	"cmp"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/store"
)

// batch applies the frames of one group inside its transaction. Task rows are read and written once per transaction,
// however many of their events it holds; so are worker and queue rows.
type batch struct {
	r       *Router
	tx      *store.Tx
	g       *group
	now     time.Time
	waiting []waitingEvent
	tasks   map[task.Key]*taskRow
	order   []*taskRow // those to write, in the order first touched
	nextNo  int64      // of the next new task; 0: not asked for yet
	workers map[task.NameKey]WorkerTouch
	tallies map[task.NameKey]WorkerTally
	queues  map[task.NameKey]struct{}
	touched []noted
	written []*taskRow
	counts  map[countKey]int
	ended   []endedTask
	applied []*ingestEvent // since tasks were last written
}

// waitingEvent is stored together with those that follow it.
type waitingEvent struct {
	ev   *ingestEvent
	row  *taskRow // nil: it speaks of no task, or is of an unknown kind and its task has no row
	from *preparedFrame
}

type countKey struct{ engine, kind string }

type endedTask struct {
	name, kind string
	runtime    time.Duration
}

func newBatch(r *Router, tx *store.Tx, g *group) *batch {
	return &batch{r: r, tx: tx, g: g, now: tx.Now(), tasks: map[task.Key]*taskRow{}, counts: map[countKey]int{},
		tallies: map[task.NameKey]WorkerTally{}}
}

// apply runs the group's frames in order.
func (w *batch) apply() error {
	for i := range w.g.frames {
		pf := &w.g.frames[i]
		pf.out.Accepted = 0
		var err error
		if pf.do != doEvents {
			if err = w.storeEvents(); err != nil {
				return err
			}
		}
		switch pf.do {
		case doEvents:
			for i := range pf.events {
				w.waiting = append(w.waiting, waitingEvent{ev: &pf.events[i], from: pf})
			}
		case doHeartbeat:
			err = w.heartbeat(&pf.heartbeat)
		case doStatus:
			err = w.status(pf)
		case doAck:
			if err = w.flushTasks(); err == nil {
				err = w.r.cmds.ApplyAck(w.tx, w.g.peer, pf.frame.ID, pf.frame.Payload)
			}
		case doResult:
			if err = w.flushTasks(); err == nil {
				err = w.r.cmds.ApplyResult(w.tx, w.g.peer, pf.frame.ID, pf.result)
			}
		}
		if err != nil {
			return err
		}
	}
	if err := w.flush(); err != nil {
		return err
	}
	// Over long-poll liveness belongs to the upload, not to its frames (agents F.5).
	if w.g.peer.Transport == agent.WebSocket {
		if err := w.seen(); err != nil {
			return err
		}
	}
	w.afterCommit()
	return nil
}

// afterCommit registers what follows once the group is durable.
func (w *batch) afterCommit() {
	project, added, touched, written, r := w.g.peer.ProjectNo, len(w.counts) > 0, w.touched, w.written, w.r
	if !added && len(touched)+len(written) == 0 {
		return
	}
	w.tx.AfterCommit(func() {
		r.notes.remember(touched)
		r.hints.put(project, written)
	})
	if added {
		w.tx.Hint(func() { r.hub.Wake(agent.ProjectEvents(project)) })
	}
}

// storeEvents finds the tasks of the events that wait, and stores the events.
func (w *batch) storeEvents() error {
	events, from := w.waiting, 0
	w.waiting = w.waiting[:0]
	if err := w.loadTasks(events); err != nil {
		return err
	}
	if err := w.withholdUnchecked(events); err != nil {
		return err
	}
	if err := w.withholdFromUnnamed(events); err != nil {
		return err
	}
	if err := w.revokeAborted(events); err != nil {
		return err
	}
	if err := w.findOwnWorkers(events); err != nil {
		return err
	}
	for i := range events {
		e := &events[i]
		if e.row != nil && !e.ev.known && e.row.unborn { // there may be no row after all
			if err := w.insert(events[from:i]); err != nil {
				return err
			}
			from = i
		}
		if err := w.link(e); err != nil {
			return err
		}
	}
	return w.insert(events[from:])
}

// insert stores events that are linked, and applies the new ones.
func (w *batch) insert(linked []waitingEvent) error {
	events := make([]*NewEvent, len(linked))
	for i, e := range linked {
		events[i] = &e.ev.NewEvent
	}
	if err := InsertEvents(w.tx, events...); err != nil {
		return err
	}
	for _, e := range linked {
		w.event(e.ev, e.row)
		if e.ev.No != 0 {
			e.from.out.Accepted++
			if e.ev.Kind == "schedule.snapshot" && w.r.opts.OnSnapshot != nil {
				if err := w.r.opts.OnSnapshot(w.tx, w.g.peer, e.ev.OccurredAt, e.ev.Payload); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// event applies what an event says. One whose identity is stored already says nothing new, unless it is another process's report or
// a second attempt within the same second, which only the task's history can tell.
func (w *batch) event(ev *ingestEvent, row *taskRow) {
	if ev.No == 0 && (row == nil || row.unborn || !ev.mayBeAnother() || row.history().Knows(ev.sighting.Event)) {
		return
	}
	w.applied, ev.verdict = append(w.applied, ev), verdict{tallied: true}
	if row != nil {
		w.list(row, ev)
	}
	if row != nil && ev.known {
		w.project(row, ev)
	}
	if ev.No != 0 {
		w.counts[countKey{ev.Engine, ev.Kind}]++
		w.touch(ev)
	}
}

// mayBeAnother reports whether an event can be news although one of its kind is stored for that second. A task can be retried many
// times in a second, and the published agents keep an event's id when they send it again.
func (ev *ingestEvent) mayBeAnother() bool {
	kind := ev.sighting.Kind
	if history.HasCopies(ev.Engine) {
		return kind != 0
	}
	return engine.IsPublished(ev.Engine) && (kind == history.Started || kind == history.Retried)
}

func (w *batch) noteEnd(ev *ingestEvent, name string) {
	runtime := time.Duration(-1)
	if ms := ev.task.RuntimeMS; ms != nil && *ms < int64(1<<63-1)/int64(time.Millisecond) {
		runtime = time.Duration(*ms) * time.Millisecond
	}
	w.ended = append(w.ended, endedTask{name: cmp.Or(name, task.UnknownName), kind: ev.Kind, runtime: runtime})
}

// flush writes what was collected.
func (w *batch) flush() error {
	if err := w.storeTasks(); err != nil {
		return err
	}
	return w.flushWorkers()
}

// storeTasks writes the events that wait, and their tasks.
func (w *batch) storeTasks() error {
	if err := w.storeEvents(); err != nil {
		return err
	}
	return w.flushTasks()
}

// report tells the observer what was committed.
func (w *batch) report() {
	obs, project := w.r.opts.Observer, w.g.peer.ProjectID
	for key, n := range w.counts {
		obs.EventsStored(project, key.engine, key.kind, n)
	}
	for _, e := range w.ended {
		obs.TaskEnded(project, e.name, e.kind, e.runtime)
	}
	for i := range w.g.frames {
		for _, d := range w.g.frames[i].heartbeat.Depths {
			obs.QueueDepth(project, d.Engine, d.Queue, d.Depth)
		}
	}
}
