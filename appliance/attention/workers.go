package attention

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/attention/condition"
)

// workers lists those that went offline without a shutdown, until they are back or replaced, or for a day.
func (v survey) workers() error {
	down, err := task.DownWorkers(v.tx, v.project.No)
	for _, w := range down {
		if v.outlastsRestart(*w.OfflineSince) {
			v.add(condition.WorkerOffline, Concern{ID: w.ID, Name: w.Name, Detail: w.OfflineReason.Text(), Since: *w.OfflineSince})
		}
	}
	return err
}

// outlastsRestart reports whether a worker that left at the time has had the grace to come back. A time in the future means that
// the clock was set back, and must not hide the outage.
func (v survey) outlastsRestart(since time.Time) bool {
	away := v.tx.Now().Sub(since)
	return away >= v.src.OfflineGrace || away < 0
}
