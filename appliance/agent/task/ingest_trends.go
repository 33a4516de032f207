package task

import "signalbox/appliance/agent/trend"

func (w *ingest) countDepth(d *QueueDepth) {
	if w.r.trends {
		trend.JournalOf(w.tx, w.g.peer.ProjectNo).Depth(w.now, d.Engine, d.Queue, d.Depth)
	}
}
