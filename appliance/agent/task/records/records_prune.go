package records

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// day is the unit of retention.
const day = 24 * time.Hour

// BulkDeleteTasks removes task rows of a project and returns how many. Their events stay in the log, without data. It
// works in slices, so an error may leave some of them deleted; repeating it is safe. Tasks that arrive meanwhile are
// left alone. Invalid for more than 1000 ids, for no condition at all, and for ids beside a filter. Each slice that deletes
// something writes an audit row with it.
func (r *Service) BulkDeleteTasks(ctx context.Context, projectNo int64, d BulkDelete) (deleted int, err error) {
	filtered := d.Filter != task.Filter{}
	switch {
	case len(d.IDs) > maxBulkDeleteIDs:
		return 0, fault.Field("task_ids", "at most %d are allowed, got %d", maxBulkDeleteIDs, len(d.IDs))
	case len(d.IDs) > 0 && filtered:
		return 0, fault.Field("task_ids", "must not stand beside a filter")
	case d.Filter.Words != "" || d.Filter.MinRuntimeMS != 0:
		return 0, fault.Field("filter", "tasks cannot be deleted by words or run time")
	case len(d.IDs) == 0 && !filtered:
		return 0, fault.Field("task_ids", "needed when no filter is given")
	}
	if err := checkFilter(&d.Filter); err != nil {
		return 0, err
	}
	if len(d.IDs) == 0 {
		return r.deleteFiltered(ctx, projectNo, d)
	}
	for ids := range slices.Chunk(d.IDs, pruneSlice) {
		n, err := r.deleteSlice(ctx, projectNo, d, ids)
		if deleted += n; err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// deleteFiltered searches on snapshots, so that only the deletes themselves keep the writer, and walks through the tasks
// once. What has changed since it was found is checked again.
func (r *Service) deleteFiltered(ctx context.Context, projectNo int64, d BulkDelete) (deleted int, err error) {
	newest := task.FirstID(r.clock.Now().Add(time.Second))
	for ids, err := range OldestFirst(ctx, r.st, projectNo, d.Filter, pruneSlice) {
		ids = slices.DeleteFunc(ids, func(id uuid.UUID) bool { return idLess(newest, id) })
		if err != nil || len(ids) == 0 {
			return deleted, err
		}
		n, err := r.deleteSlice(ctx, projectNo, d, ids)
		if deleted += n; err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

func (r *Service) deleteSlice(ctx context.Context, projectNo int64, d BulkDelete, ids []uuid.UUID) (n int, err error) {
	err = r.st.Update(ctx, "bulk delete tasks", func(tx *store.Tx) (err error) {
		if n, err = r.deleteTasks(tx, projectNo, d.Filter, ids); err != nil {
			return err
		}
		return r.recordDeleted(tx, projectNo, d, ids, n)
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// recordDeleted audits one slice: what was asked for, and how many tasks went.
func (r *Service) recordDeleted(tx *store.Tx, projectNo int64, d BulkDelete, ids []uuid.UUID, n int) error {
	if n == 0 {
		return nil
	}
	f := d.Filter
	asked := map[string]any{"deleted_count": n, "filter_state": f.State, "filter_name": f.Name, "filter_queue": f.Queue,
		"filter_since": f.Since, "filter_until": f.Until}
	maps.DeleteFunc(asked, func(_ string, v any) bool { return v == "" || v == time.Time{} })
	if len(d.IDs) > 0 {
		asked["task_ids"] = ids
	}
	meta, err := json.Marshal(asked)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode the audit row of deleted tasks")
	}
	return r.log.Append(tx, d.By.Did(audit.Entry{ProjectNo: projectNo, Action: "task.bulk_deleted", TargetType: "task",
		Metadata: meta}))
}

// PruneEvents removes one slice of events that are past their retention. more tells that another call has work to do; the
// caller decides how much time passes between two.
func (r *Service) PruneEvents(ctx context.Context) (removed int, more bool, err error) {
	return r.retention.Prune(ctx, r.st, "prune events", eventsExpired, pruneEvents)
}

// pruneCursor is where the walk over the old tasks of all projects stands.
type pruneCursor struct {
	projectNo int64
	after     uuid.UUID
}

// PruneTasks looks at one slice of tasks that are older than their retention and removes those that have not changed
// since and have no events left. more is false when the walk over all projects has come to its end; the next call starts
// it anew. The walk's place is kept in memory only. One caller at a time.
func (r *Service) PruneTasks(ctx context.Context) (removed int, more bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	projects, err := store.Get(ctx, r.st, task.SelectRetention)
	if err != nil {
		return 0, false, err
	}
	for i, p := range projects { // ascending by number
		if p.ProjectNo < r.tasks.projectNo {
			continue
		}
		after := r.tasks.after
		if p.ProjectNo != r.tasks.projectNo {
			after = uuid.Nil
		}
		cutoff := r.retention.Cutoff(p)
		var next uuid.UUID
		err := r.st.Update(ctx, "prune tasks", func(tx *store.Tx) (err error) {
			removed, next, err = pruneTasks(tx, p.ProjectNo, cutoff, after, task.FirstID(cutoff), pruneSlice)
			return err
		})
		if err != nil {
			return 0, false, err
		}
		if next != uuid.Nil {
			r.tasks = pruneCursor{p.ProjectNo, next}
			return removed, true, nil
		}
		r.tasks = pruneCursor{projectNo: p.ProjectNo + 1}
		if i+1 < len(projects) {
			return removed, true, nil
		}
	}
	r.tasks = pruneCursor{}
	return removed, false, nil
}

// PruneAgentStatus removes one slice of what agents said of themselves and their surroundings that is past the global
// retention: status samples, figures of lost telemetry, and workers and queues not heard of since. Where each pod brings
// a worker name of its own, those rows would otherwise only ever grow in number.
func (r *Service) PruneAgentStatus(ctx context.Context) (removed int, more bool, err error) {
	cutoff := r.retention.Cutoff(task.ProjectRetention{})
	err = r.st.Update(ctx, "prune agent status", func(tx *store.Tx) error {
		removed, more = 0, false
		for _, prune := range []func(*store.Tx, time.Time, int) (int, error){pruneAgentStatus, pruneTelemetryLosses, pruneWorkers, pruneGaps} {
			n, err := prune(tx, cutoff, pruneSlice)
			if err != nil {
				return err
			}
			removed += n
			more = more || n == pruneSlice
		}
		return nil
	})
	return removed, err == nil && more, err
}

// SweepWorkers marks workers unknown of whom nothing was heard for a while, and returns how many: an event or a heartbeat
// makes them online again. It writes nothing when there are none.
func (r *Service) SweepWorkers(ctx context.Context) (n int, err error) {
	if r.backlog.Pending() {
		return 0, nil
	}
	before := r.clock.Now().Add(-task.WorkerSilence)
	isDue, err := store.Get(ctx, r.st, func(tx store.Reader) (bool, error) { return anyWorkerSilent(tx, before) })
	if err != nil || !isDue {
		return 0, err
	}
	return sliced.Update(ctx, r.st, "silence workers", pruneSlice, func(tx *store.Tx) (int, error) {
		return SilenceWorkers(tx, before, pruneSlice)
	})
}

// DropDoneMessages deletes the messages of the tasks whose retry has succeeded, and returns how many.
func (r *Service) DropDoneMessages(ctx context.Context) (int, error) {
	done, err := store.Get(ctx, r.st, retry.SelectDoneMessages)
	for part := range slices.Chunk(done, 200) {
		if err == nil {
			err = r.st.Update(ctx, "delete messages", func(tx *store.Tx) error { return retry.DropDoneMessages(tx, part) })
		}
	}
	return len(done), err
}
