package task

import (
	"cmp"
	"maps"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// Celery gives all workers of a machine one name unless they are started with -n. One of the processes stands for the stored worker,
// and the others are its namesakes. Each process's events are evidence only about the tasks in its own census.

// maxNamesakes bounds the further processes that are followed under one name.
const maxNamesakes = 64

// SharedNameAdvice is for a worker with NameSharedSince.
const SharedNameAdvice = "they count as one worker, which is online while any of them runs: start each with its own name, as in `-n mail@%h`"

// liveNamesake returns the one that was heard last; nil if there is none.
func (w *streamWorker) liveNamesake() (live *streamWorker) {
	for _, o := range w.namesakes {
		if o.gone == "" && (live == nil || o.heardAt.After(live.heardAt)) {
			live = o
		}
	}
	return live
}

// takeNameFrom makes w the process that stands for the name.
func (w *streamWorker) takeNameFrom(former *streamWorker) {
	w.namesakes, former.namesakes = former.namesakes, nil
	w.addNamesake(former)
	delete(w.namesakes, w.pid)
}

func (w *streamWorker) addNamesake(o *streamWorker) {
	if w.namesakes == nil {
		w.namesakes = map[int64]*streamWorker{}
	}
	if len(w.namesakes) >= maxNamesakes {
		maps.DeleteFunc(w.namesakes, func(_ int64, o *streamWorker) bool { return o.gone != "" })
	}
	if len(w.namesakes) < maxNamesakes {
		w.namesakes[o.pid] = o
	}
}

// succeed takes the name for a new process. The earlier ones count as replaced until they are heard again.
func (w *streamWorker) succeed(former *streamWorker) {
	if former == nil {
		return
	}
	w.takeNameFrom(former)
	for _, o := range w.namesakes {
		o.gone = cmp.Or(o.gone, agent.EndNoHeartbeat)
	}
}

// stored is a copy of w that sums up all live processes of its name.
func (w *streamWorker) stored() *streamWorker {
	sum := *w
	for _, o := range w.namesakes {
		if o.gone != "" {
			continue
		}
		sum.sharesName = true
		sum.active += o.active
		if o.idleAt.Before(sum.idleAt) {
			sum.idleAt = o.idleAt
		}
	}
	return &sum
}

// mayHaveUnheardNamesake holds after a gap, until the other processes of its name have had time for a heartbeat.
func (w *streamWorker) mayHaveUnheardNamesake() bool {
	return len(w.namesakes) == 0 && w.heardAt.Sub(w.firstAt) < w.patience()
}

// hasNamesake reports whether the event comes from a known namesake.
func (w *streamWorker) hasNamesake(e *Heard) bool {
	o := w.namesakes[e.PID]
	return o != nil && !o.isOther(e)
}

// namesakeEvent handles a worker event from another process than the live w.
func (s *Stream) namesakeEvent(w *streamWorker, e *Heard) []streamStep {
	o := w.namesakes[e.PID]
	if o == nil || o.isOther(e) {
		o = &streamWorker{name: w.name, pid: e.PID, processed: optional.Value(e.Processed)}
		w.addNamesake(o)
	}
	if e.At.Before(o.sentAt) || o.gone == agent.EndShutdown {
		return nil
	}
	o.note(e)
	steps := s.count(o, e)
	switch {
	case e.Type == celeryevent.WorkerOffline:
		o.gone = agent.EndShutdown
		s.beginShutdown(o)
		return append(steps, s.remarkOwn(o, stoppingMark), s.remark(w.name, formerStopsMark))
	case o.gone != "": // it was taken to have been replaced, or to have crashed
		o.gone = ""
		snapshot := w.stored()
		resume := streamStep{change: func(tx *store.Tx) error { return setStreamWorkerResumed(tx, s.peer.ProjectNo, snapshot) }}
		return append(steps, resume, s.remarkOwn(o, stillRunningMark))
	}
	return steps
}

// namesakeResumes handles the first of several processes that were all silent, as when their machine was paused.
func (s *Stream) namesakeResumes(w *streamWorker, e *Heard) []streamStep {
	o := w.namesakes[e.PID]
	o.takeNameFrom(w)
	s.workers[w.name] = o
	return append([]streamStep{s.remarkOwn(w, replaceMark), s.remarkOwn(o, stillRunningMark)}, s.workerEvent(e)...)
}

// namesakeIsBusy takes a task event of a namesake, which may be nil.
func (s *Stream) namesakeIsBusy(o *streamWorker, e *Heard) []streamStep {
	if o == nil {
		return nil
	}
	o.noteSoloRun(e)
	o.sendsEvents, o.heardAt = true, e.Arrived
	return s.count(o, e)
}

// namesakeSilences finds the namesakes that had stopped sending by the time.
func (s *Stream) namesakeSilences(w *streamWorker, at time.Time) (steps []streamStep) {
	for pid, o := range w.namesakes {
		patience := o.patience()
		if !o.isConcurrent && len(o.census.open) > 0 { // a solo pool is silent during its task
			patience = maxSoloSilence
		}
		switch silence := at.Sub(o.heardAt); {
		case o.gone != "" && silence > forgetWorkerAfter:
			delete(w.namesakes, pid)
		case o.gone == "" && silence >= patience:
			o.gone = agent.EndNoHeartbeat
			steps = append(steps, s.remarkOwn(o, replaceMark))
		}
	}
	return steps
}

// handOver lets a live namesake stand for the name once w has gone. It returns nil if there is none.
func (s *Stream) handOver(w *streamWorker, mark marker) []streamStep {
	next := w.liveNamesake()
	if next == nil {
		return nil
	}
	next.takeNameFrom(w)
	next.unsaved = true
	s.workers[w.name] = next
	return []streamStep{s.remarkOwn(w, mark)}
}

// remarkOwn marks the tasks that one process has started.
func (s *Stream) remarkOwn(w *streamWorker, mark marker) streamStep {
	own := maps.Clone(w.census.open)
	return s.remark(w.name, func(t *watchedTask, now time.Time) lossMark {
		if _, isOwn := own[t.TaskID]; isOwn {
			return mark(t, now)
		}
		return t.mark
	})
}

// stillRunningMark takes back replaceMark.
func stillRunningMark(t *watchedTask, _ time.Time) lossMark {
	if t.mark.reason == processReplaced {
		return lossMark{}
	}
	return t.mark
}
