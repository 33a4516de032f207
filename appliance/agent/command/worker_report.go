package command

import (
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// Worker is a Celery worker as commands see it.
type Worker struct {
	Online bool
	Report *task.WorkerReport // nil for one that is known only from others' events
}

// ApplyWorkerReport stores a new report and ends the restarts that it decides, inside the Router's transaction.
func (c *Commands) ApplyWorkerReport(tx *store.Tx, projectNo int64, worker string, report *task.WorkerReport) error {
	known, _, err := selectWorker(tx, projectNo, worker)
	if err != nil {
		return err
	}
	if last := known.Report; last != nil {
		if last.PID == report.PID && last.Uptime == report.Uptime {
			return nil
		}
		report.NoteForks(last)
		if err := c.settleRestarts(tx, projectNo, worker, last, report); err != nil {
			return err
		}
	}
	report.NoteKeptArguments(known.Report, tx.Now())
	return setWorkerReport(tx, projectNo, worker, report)
}
