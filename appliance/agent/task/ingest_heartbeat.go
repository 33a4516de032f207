package task

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/date"
)

// heartbeat stores the gauges of a heartbeat (agents D.3).
func (w *ingest) heartbeat(h *Heartbeat) error {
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
	if len(h.Depths) > 0 && w.r.depths != nil {
		if err := w.r.depths(w.tx, project, w.g.peer.AgentNo, h.Depths); err != nil {
			return err
		}
	}
	for q := range h.consumedQueues() {
		if err := touchQueue(w.tx, project, uuid.New(), q.engine, q.name, h.Brokers[q.engine], nil); err != nil {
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
func (w *ingest) dropCountedDepths(h *Heartbeat) error {
	if len(h.Depths) == 0 {
		return nil
	}
	counted, err := countedQueues(w.tx, w.g.peer.ProjectNo)
	h.Depths = slices.DeleteFunc(h.Depths, func(d QueueDepth) bool { return counted[rowKey{d.Engine, d.Queue}] })
	return err
}

// status appends to the history of an agent.
func (w *ingest) status(pf *preparedFrame) error {
	if pf.loss != nil {
		if err := setTelemetryLoss(w.tx, w.g.peer.AgentNo, pf.loss); err != nil {
			return err
		}
	}
	captured := pf.frame.At
	if captured.IsZero() || w.now.Sub(captured) > date.MaxGap { // only a wrong clock of the server lets such a frame in
		captured = w.now
	}
	sample := AgentStatusSample{AgentNo: w.g.peer.AgentNo, CapturedAt: captured, ReceivedAt: w.now, Payload: pf.status}
	return addAgentStatus(w.tx, sample, pf.statusIdentity)
}
