package ingest

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
)

// orderSlack is how far the threads of one process can report out of order.
const orderSlack = 5 * time.Second

// nameWorker settles which worker an event is of, where the engine's agent names none, or names processes that only send tasks.
func (d *eventDecoder) nameWorker(ev *ingestEvent) {
	kind := history.KindOf(ev.Kind)
	switch engine.Of(ev.Engine).Worker {
	case engine.NamedByProcess:
		if kind == history.Received {
			ev.wrk, ev.task.Worker = "", ""
		}
	case engine.Unnamed:
		// Any process can cancel a task. Other ends count where the task started.
		if kind != history.Started || ev.wrk != "" || d.peer.Worker == "" {
			return
		}
		if ev.isLeftOver = !d.isOwn(ev); !ev.isLeftOver {
			ev.wrk = d.processName()
			ev.task.Worker = ev.wrk
		}
	case engine.NamedByAll:
		ev.isLeftOver = kind == history.Started && ev.wrk == "" && ev.at.Before(d.peer.ProcessStartedAt)
	}
}

// isOwn reports whether the peer's process made the event itself. An agent also sends what dead processes left in their buffers.
func (d *eventDecoder) isOwn(ev *ingestEvent) bool {
	at := ev.at.UnixMicro()
	if ev.at.Before(d.peer.ProcessStartedAt) || at < d.newest-orderSlack.Microseconds() {
		return false
	}
	d.newest = max(d.newest, at)
	return true
}

// missLeftOver marks a task whose start a dead process has left behind. No worker's departure would, since it names none.
func (w *batch) missLeftOver(row *taskRow) error {
	t := &row.task
	isItsStart := func(ev *ingestEvent) bool {
		return ev.isLeftOver && ev.verdict.happened && ev.task.Worker == "" && ev.task.At.Equal(optional.Value(t.StartedAt))
	}
	if t.State != task.Started || !slices.ContainsFunc(row.events, isItsStart) {
		return nil
	}
	return watch.SetLossMark(w.tx, t.No, watch.Mark{}.Missing(watch.WorkerGone, w.now))
}

// processName has a part of the process's hash, because all containers of a deployment have the same host name and pid.
func (d *eventDecoder) processName() string {
	const maxHostChars = 200
	return fmt.Sprintf("%s@%d-%06x", truncate.Runes(d.peer.Host, maxHostChars), d.peer.PID, d.process&0xffffff)
}

// adoptWorkerOfEnd files a task under the worker that its end names, as trends do, in case the start was never reported. Who sent
// the event is no evidence: agents report other workers' events, and every worker reports a revocation.
func (row *taskRow) adoptWorkerOfEnd(known string) {
	t := &row.task
	end := row.log.Last(func(s *history.Step) bool { return s.Kind.Ends() })
	if end == nil || end.Kind == history.Revoked || end.Worker == "" || end.Worker == known || t.State == task.Started {
		return
	}
	// The known worker may be that of an earlier attempt. So may the one that RQ names in an end.
	if known == "" || history.HasCopies(t.Engine) && end.Kind.Terminal() {
		t.WorkerName = new(end.Worker)
		row.set |= FieldStarted
	}
}
