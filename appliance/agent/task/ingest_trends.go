package task

import "signalbox/appliance/agent/trend"

func (w *ingest) countDepth(queue string, depth int64) {
	if w.r.trends {
		trend.JournalOf(w.tx, w.g.peer.ProjectNo).Depth(w.now, queue, depth)
	}
}
