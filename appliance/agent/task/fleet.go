package task

import (
	"context"
	"math"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// departedAfter is how long a worker that is neither online nor down stays among the current ones.
const departedAfter = time.Hour

// FleetKey is the place of a worker or a queue in its list. The zero value is the beginning.
type FleetKey struct {
	Rank         int64 // of a worker: higher comes first
	Engine, Name string
}

// FleetQuery selects workers or queues. Zero fields do not filter.
type FleetQuery struct {
	Engine string
	Name   string
	Search string // part of the name, ASCII letters in any case, or the beginning of the id
	After  FleetKey
	Limit  int

	// Of workers only.
	State    string
	Queue    string
	Departed *bool
}

// WorkerCounts are the figures of all workers of a project.
type WorkerCounts struct {
	Online, Down, Departed, Total int64
	ActiveTasks                   int64 // of those online, at their last report
}

// Departed reports whether the worker has been gone for so long that lists fold it away.
func (w *Worker) Departed(now time.Time) bool {
	keep := departedAfter
	if w.Down() {
		keep = outageShown
	}
	return w.OfflineSince != nil && now.Sub(*w.OfflineSince) >= keep
}

// Key is the worker's place in ListWorkers.
func (w *Worker) Key() FleetKey {
	if w.OfflineSince == nil {
		return FleetKey{math.MaxInt64, w.Engine, w.Name}
	}
	return FleetKey{w.OfflineSince.UnixMicro(), w.Engine, w.Name}
}

// Key is the queue's place in ListQueues.
func (q *Queue) Key() FleetKey { return FleetKey{Engine: q.Engine, Name: q.Name} }

// ListWorkers returns a page of the project's workers: those online by engine and name, then the others, the last to leave first.
func (r *Records) ListWorkers(ctx context.Context, projectNo int64, q FleetQuery) (workers []Worker, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		workers, err = listWorkers(tx, projectNo, q)
		return err
	})
	return workers, err
}

// CountWorkers counts the project's workers.
func (r *Records) CountWorkers(ctx context.Context, projectNo int64) (c WorkerCounts, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		c, err = countWorkers(tx, projectNo)
		return err
	})
	return c, err
}

// GetWorker finds a worker of the project, with its report; NotFound when there is none.
func (r *Records) GetWorker(ctx context.Context, projectNo int64, id uuid.UUID) (w Worker, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		if w, err = SelectWorker(tx, projectNo, id); err != nil {
			return err
		}
		w.Report, err = selectWorkerReport(tx, id)
		return err
	})
	return w, err
}

// ListQueues returns a page of the project's queues by engine and name.
func (r *Records) ListQueues(ctx context.Context, projectNo int64, q FleetQuery) (queues []Queue, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		queues, err = listQueues(tx, projectNo, q)
		return err
	})
	return queues, err
}
