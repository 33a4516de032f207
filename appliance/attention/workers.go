package attention

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

// workers lists those that went offline without a shutdown, until they are back or replaced, or for a day.
func (v survey) workers() error {
	down, err := task.DownWorkers(v.tx, v.project.No)
	if err != nil {
		return err
	}
	for _, w := range down {
		if due, err := w.IsOutage(v.tx, v.src.OfflineGrace); err != nil {
			return err
		} else if due {
			v.add(condition.WorkerOffline, Concern{ID: w.ID, Name: w.Name, Detail: w.OfflineReason.Text(), Since: *w.OfflineSince})
		}
	}
	return nil
}

// crashLoops makes one line for each engine, because the workers' names may change with every start.
func (v survey) crashLoops() error {
	workers, err := task.CrashLoops(v.tx, v.project.No)
	v.addByEngine(condition.WorkerCrashLoop, workers, func(w *task.Worker) (string, time.Time) {
		return fmt.Sprintf("%d processes in a row died within two minutes of their start", w.Crashes), w.CrashedAt
	})
	return err
}

func (v survey) workersWithoutEvents() error {
	workers, err := task.WorkersWithoutEvents(v.tx, v.project.No)
	v.addByEngine(condition.WorkerEventsOff, workers, func(w *task.Worker) (string, time.Time) {
		return task.EventsOffAdvice, w.EventsOffSince
	})
	return err
}

// workersAtForkRisk keeps a worker that is restarting, or every deploy would notify again.
func (v survey) workersAtForkRisk() error {
	workers, err := task.WorkersAtForkRisk(v.tx, v.project.No)
	workers = slices.DeleteFunc(workers, func(w task.Worker) bool {
		return w.OfflineSince != nil && !w.Reconnecting() && v.outlastsRestart(*w.OfflineSince)
	})
	v.addByEngine(condition.WorkerForkRisk, workers, func(w *task.Worker) (string, time.Time) {
		return task.ForkRiskAdvice, w.CreatedAt
	})
	return err
}

// addByEngine names the first of an engine's workers, and counts the others. They come sorted by engine.
func (v survey) addByEngine(row *condition.Condition, workers []task.Worker, describe func(*task.Worker) (detail string, since time.Time)) {
	for len(workers) > 0 {
		first, n := &workers[0], 1
		for n < len(workers) && workers[n].Engine == first.Engine {
			n++
		}
		c := Concern{Key: row.Name + "-" + v.project.ID.String() + "-" + first.Engine, ID: first.ID, Name: first.Name, Count: int64(n)}
		if c.Detail, c.Since = describe(first); n > 1 {
			c.Detail += "; the same for " + human.Plural(n-1, "more worker", "more workers")
		}
		v.add(row, c)
		workers = workers[n:]
	}
}

// outlastsRestart reports whether a worker that left at the time has had the grace to come back. A time in the future means that
// the clock was set back, and must not hide the outage.
func (v survey) outlastsRestart(since time.Time) bool {
	away := v.tx.Now().Sub(since)
	return away >= v.src.OfflineGrace || away < 0
}
