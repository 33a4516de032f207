package ingest

import (
	"time"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// Receipt says that a worker has taken a waiting task from its queue.
type Receipt struct {
	Engine, TaskID string
	At             time.Time // on the server's clock
	AgentNo        int64     // 0: Celery's event stream has reported it
}

// ReceiptHook gets the receipts of a project that has cancels, in the transaction that stores their events.
type ReceiptHook func(tx *store.Tx, projectNo int64, receipts []Receipt) error

// reportReceipts passes on the new receipts of Celery tasks that still wait. A worker that knows of a cancel discards the task without
// a receipt, so each one shows a worker that does not.
func (w *batch) reportReceipts() error {
	var receipts []Receipt
	for _, ev := range w.applied {
		isNew := ev.verdict.happened || ev.verdict.joined
		if ev.Kind != task.KindReceived || ev.Engine != engine.Celery || !isNew {
			continue
		}
		row := w.tasks[task.Key{Engine: ev.Engine, ID: ev.TaskID}]
		if row == nil || !task.IsWaiting(row.task.State) {
			continue
		}
		r := Receipt{Engine: ev.Engine, TaskID: ev.TaskID, At: time.UnixMicro(ev.sighting.Heard)}
		if !ev.fromStream {
			r.AgentNo = ev.AgentNo
		}
		receipts = append(receipts, r)
	}
	if len(receipts) == 0 || w.r.opts.OnReceipts == nil {
		return nil
	}
	projectNo := w.g.peer.ProjectNo
	found, err := retry.HasCancels(w.tx, projectNo) // spares most projects a query for each task
	if err != nil || !found {
		return err
	}
	return w.r.opts.OnReceipts(w.tx, projectNo, receipts)
}
