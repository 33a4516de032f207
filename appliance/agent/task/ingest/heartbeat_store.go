package ingest

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/date"
)

// heartbeat stores the gauges of a heartbeat (agents D.3).
func (w *batch) heartbeat(h *Heartbeat) error {
	if err := w.findMissing(h); err != nil {
		return err
	}
	project := w.g.peer.ProjectNo
	if err := w.brokerHealth(h.Health); err != nil {
		return err
	}
	if err := w.dropCountedDepths(h); err != nil {
		return err
	}
	for i := range h.Depths {
		d := &h.Depths[i]
		w.countDepth(d)
		if err := touchQueue(w.tx, project, uuid.New(), d.Engine, d.Queue, h.Brokers[d.Engine], &d.Depth); err != nil {
			return err
		}
	}
	if len(h.Depths) > 0 && w.r.opts.OnDepths != nil {
		if err := w.r.opts.OnDepths(w.tx, project, w.g.peer.AgentNo, h.Depths); err != nil {
			return err
		}
	}
	for q := range h.consumedQueues() {
		if err := touchQueue(w.tx, project, uuid.New(), q.Engine, q.Name, h.Brokers[q.Engine], nil); err != nil {
			return err
		}
	}
	if err := w.storeWorkers(h); err != nil {
		return err
	}
	if h.Loss != nil {
		return setTelemetryLoss(w.tx, w.g.peer.AgentNo, h.Loss)
	}
	return nil
}

// dropCountedDepths leaves out the queues that the server counts in the broker. An agent's figure would alternate with that, and
// Dramatiq's is twice the true one.
func (w *batch) dropCountedDepths(h *Heartbeat) error {
	if len(h.Depths) == 0 {
		return nil
	}
	counted, err := countedQueues(w.tx, w.g.peer.ProjectNo)
	h.Depths = slices.DeleteFunc(h.Depths, func(d QueueDepth) bool { return counted[task.NameKey{Engine: d.Engine, Name: d.Queue}] })
	return err
}

// status appends to the history of an agent.
func (w *batch) status(pf *preparedFrame) error {
	if pf.loss != nil {
		if err := setTelemetryLoss(w.tx, w.g.peer.AgentNo, pf.loss); err != nil {
			return err
		}
	}
	captured := pf.frame.At
	if captured.IsZero() || w.now.Sub(captured) > date.MaxGap { // only a wrong clock of the server lets such a frame in
		captured = w.now
	}
	return addAgentStatus(w.tx, w.g.peer.AgentNo, captured, pf.status, pf.statusIdentity)
}

func (w *batch) countDepth(d *QueueDepth) {
	if w.r.opts.Trends {
		trend.JournalOf(w.tx, w.g.peer.ProjectNo).Depth(w.now, d.Engine, d.Queue, d.Depth)
	}
}

// findMissing compares the started tasks of the heartbeat's workers with their snapshots.
func (w *batch) findMissing(h *Heartbeat) error {
	snapshots := map[string]*watch.Snapshot{}
	for i := range h.Workers {
		if d := &h.Workers[i]; d.snapshot != nil {
			snapshots[d.Name] = d.snapshot
		}
	}
	if len(snapshots) == 0 || w.r.opts.Backlog.Pending() {
		return nil
	}
	if err := w.flushTasks(); err != nil { // ends that came just before the heartbeat
		return err
	}
	return watch.CompareSnapshots(w.tx, w.r.hub, w.g.peer, h.frame, w.g.receivedAt, snapshots)
}
