package task

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/engine"
)

// touch notes the worker and the queue that an event names. The newest event of the transaction decides the worker's
// state.
func (w *ingest) touch(ev *ingestEvent) {
	if ev.queue != "" {
		if w.queues == nil {
			w.queues = map[rowKey]struct{}{}
		}
		w.queues[rowKey{ev.Engine, ev.queue}] = struct{}{}
	}
	if ev.wrk == "" {
		return
	}
	if w.workers == nil {
		w.workers = map[rowKey]WorkerTouch{}
	}
	key := rowKey{ev.Engine, ev.wrk}
	t, ok := w.workers[key]
	if !ok || !ev.at.Before(t.At) {
		t = WorkerTouch{Engine: ev.Engine, Name: ev.wrk, State: "online", At: ev.at, TaskNo: ev.TaskNo, start: t.start, jobQueues: t.jobQueues}
		if ev.Kind == kindWorkerOffline {
			t.State = "offline"
		}
	}
	if !hasCopies(ev.Engine) && engine.IsPublished(ev.Engine) && ev.Kind == kindStarted {
		t.start = ev
		if ev.Engine == engine.RQ && ev.queue != "" && !slices.Contains(t.jobQueues, ev.queue) {
			t.jobQueues = append(t.jobQueues, ev.queue)
		}
	}
	w.workers[key] = t
}

// workerEnd is the end of an attempt, as a change to a worker's counters.
type workerEnd struct {
	worker rowKey
	kind   stepKind
	n      int // -1 takes back an end that was counted
	taskID string
	at     time.Time
}

func (w *ingest) tally(end workerEnd) {
	if end.worker.name == "" {
		return
	}
	n := w.tallies[end.worker]
	switch end.kind {
	case stepSucceeded:
		n.Succeeded += end.n
	case stepFailed:
		n.Failed += end.n
	case stepRetried:
		n.Retried += end.n
	default:
		return
	}
	if end.kind != stepRetried && end.taskID != "" && !end.at.Before(n.LastAt) {
		n.LastAt, n.LastTaskID = end.at, end.taskID
	}
	w.tallies[end.worker] = n
}

// flushWorkers writes the workers and queues that the events named.
func (w *ingest) flushWorkers() error {
	project := w.g.peer.ProjectNo
	for key, t := range w.workers {
		n := noted{touchKey{project, true, key.engine, key.name}, touchNote{at: t.At, state: t.State}}
		if !w.r.notes.fresh(n) {
			if err := touchWorker(w.tx, project, uuid.New(), t); err != nil {
				return err
			}
			w.touched = append(w.touched, n)
		}
		for _, queue := range t.jobQueues {
			if err := addJobQueue(w.tx, project, key.name, queue); err != nil {
				return err
			}
		}
		if t.start != nil && w.g.peer.Worker != "" {
			if err := bindByStart(w.tx, w.g.peer, t.start); err != nil {
				return err
			}
		}
	}
	for key, n := range w.tallies {
		if err := countWorkerTasks(w.tx, project, key.engine, key.name, n); err != nil {
			return err
		}
	}
	for key := range w.queues {
		n := noted{touchKey{project, false, key.engine, key.name}, touchNote{at: w.now}}
		if w.r.notes.fresh(n) {
			continue
		}
		if err := touchQueue(w.tx, project, uuid.New(), key.engine, key.name, "", nil); err != nil {
			return err
		}
		w.touched = append(w.touched, n)
	}
	return nil
}

// seen refreshes the peer's liveness (agents B.7): always when it was not online, else at most about once a
// second.
func (w *ingest) seen() error {
	p, st := w.g.peer, w.g.standing
	ago := w.now.Sub(st.LastSeenAt)
	stale := ago >= seenEvery || ago < 0 // the clock was set back
	if !st.Online || stale {
		if err := peerSeen(w.tx, p.AgentNo); err != nil {
			return err
		}
		if !st.Online {
			w.tx.Hint(func() { w.r.hub.Wake(agent.AgentsOnline(p.ProjectNo)) })
		}
	}
	n := noted{touchKey{p.AgentNo, true, "", p.Worker}, touchNote{at: w.now}}
	if st.Online && w.r.notes.fresh(n) {
		return nil
	}
	if err := peerWorkerSeen(w.tx, p.AgentNo, p.Worker); err != nil {
		return err
	}
	w.touched = append(w.touched, n)
	return nil
}
