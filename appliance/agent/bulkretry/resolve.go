package bulkretry

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// resolved are the tasks of a request, oldest first.
type resolved struct {
	tasks   []Task
	beyond  int // further ones that match, up to MaxTasks
	skipped retry.Skipped
	taken   retry.Counts
	now     time.Time
}

// add takes a task unless it is retried already or cannot be; it is false when no more are taken or counted.
func (f *resolved) add(t Task, r *Request) bool {
	reason := t.Retries.SkipReason(r.skip())
	if t.Retries.Reserved() || t.superseded {
		reason = t.Retries.State()
	}
	if refusal := t.Terms.Method(f.now, retry.Wish{Rebuild: r.Rebuild}).Refusal; reason == retry.NotRetried && refusal != "" {
		reason = refusal
	}
	switch {
	case reason != retry.NotRetried && f.beyond > 0: // the request for the rest reports it
	case reason != retry.NotRetried:
		f.skipped.Add(reason, t.TaskID)
	case len(f.tasks) == r.Max:
		f.beyond++
		return f.beyond < MaxTasks
	default:
		f.take(t)
	}
	return true
}

func (f *resolved) take(t Task) {
	f.tasks = append(f.tasks, t)
	f.taken[t.Retries.State()]++
}

// resolve finds the tasks of a request.
func (s *Service) resolve(ctx context.Context, r Request) (resolved, error) {
	found, err := s.selected(ctx, r)
	if err != nil {
		return resolved{}, err
	}
	err = s.dropTwins(ctx, &found)
	return found, err
}

func (s *Service) selected(ctx context.Context, r Request) (found resolved, err error) {
	r.Filter.Until = r.until
	found.taken, found.now = retry.Counts{}, s.opts.Clock.Now()
	if r.Filter.namesTasks() {
		named := s.resolveIDs
		if r.Filter.FailedAgainIn != uuid.Nil {
			named = s.failedAgain
		}
		tasks, err := named(ctx, r)
		if err == nil {
			err = s.st.View(ctx, func(tx store.Reader) error { return markResent(tx, r.ProjectNo, tasks) })
		}
		for _, t := range tasks {
			found.add(t, &r)
		}
		return found, err
	}
	for ids, err := range records.OldestFirst(ctx, s.st, r.ProjectNo, r.Filter.ofTasks(), readSlice) {
		if err != nil {
			return resolved{}, err
		}
		var page []Task
		err := s.st.View(ctx, func(tx store.Reader) (err error) {
			page, err = bulkRetryCandidates(tx, r.ProjectNo, r.Filter, ids)
			if err != nil {
				return err
			}
			if err := markResent(tx, r.ProjectNo, page); err != nil {
				return err
			}
			return markSuperseded(tx, r, page, func(id uuid.UUID) (bool, error) { return bulkRetryMatches(tx, r.ProjectNo, r.Filter, id) })
		})
		if err != nil {
			return resolved{}, err
		}
		for _, t := range page {
			if !found.add(t, &r) {
				return found, nil
			}
		}
	}
	return found, nil
}

// markResent completes the retry status of the tasks: see retry.FindResent.
func markResent(tx store.Reader, projectNo int64, tasks []Task) error {
	targets := make([]retry.Target, len(tasks))
	for i, t := range tasks {
		targets[i] = retry.Target{ProjectNo: projectNo, Engine: t.Engine, TaskID: t.TaskID}
	}
	resent, err := retry.FindResent(tx, targets...)
	for i := range tasks {
		tasks[i].Retries.Resend = resent[targets[i]]
	}
	return err
}

// markSuperseded marks the tasks whose individual retry is a task that the request selects too. Both stand for the same work, so
// retrying both would do it twice.
func markSuperseded(tx store.Reader, r Request, tasks []Task, selects func(uuid.UUID) (bool, error)) error {
	for i, t := range tasks {
		if !t.Retries.Retried || t.Retries.Reserved() || r.skip().Retried {
			continue
		}
		latest, err := retry.Latest(tx, r.ProjectNo, t.Engine, t.TaskID)
		if err != nil {
			return err
		}
		if latest == nil || latest.NewTaskState == "" || latest.NewTaskID == t.TaskID {
			continue
		}
		next, _, err := TaskNamed(tx, r.ProjectNo, t.Engine, latest.NewTaskID)
		if err != nil {
			return err
		}
		if tasks[i].superseded, err = selects(next.ID); err != nil {
			return err
		}
	}
	return nil
}

// unresolved collects task ids that name no task to retry, with the reason of the first.
type unresolved struct {
	ids    []string
	reason string
}

func (u *unresolved) add(id, reason string) {
	if len(u.ids) == 0 {
		u.reason = reason
	}
	u.ids = append(u.ids, id)
}

// resolveIDs finds the tasks with the ids of the filter. Every one must be there and pass the rest of the filter.
func (s *Service) resolveIDs(ctx context.Context, r Request) (tasks []Task, err error) {
	var bad unresolved
	seen := map[uuid.UUID]bool{} // two forms of one id are one task
	for page := range slices.Chunk(r.Filter.TaskIDs, readSlice) {
		err := s.st.View(ctx, func(tx store.Reader) error {
			for _, id := range page {
				t, reason, err := resolveID(tx, r, id)
				if err != nil {
					return err
				}
				if reason != "" {
					bad.add(id, reason)
					continue
				}
				if !seen[t.ID] {
					seen[t.ID] = true
					tasks = append(tasks, t)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if n := len(bad.ids); n > 0 {
		return nil, fault.Field("filter.task_ids", "%s cannot be retried; the first, %q, %s", human.Count(n, "task"),
			truncate.Runes(bad.ids[0], 64), bad.reason).
			With("error", "unresolved_task_ids").With("count", n).With("task_ids", bad.ids[:min(n, planShown)])
	}
	err = s.st.View(ctx, func(tx store.Reader) error {
		return markSuperseded(tx, r, tasks, func(id uuid.UUID) (bool, error) { return seen[id], nil })
	})
	return tasks, err
}

// resolveID finds one task; reason says why it is none of the request's.
func resolveID(tx store.Reader, r Request, id string) (t Task, reason string, err error) {
	ref, err := task.Resolve(tx, r.ProjectNo, r.Filter.Engine, id)
	if fault.Is(err, fault.Invalid) {
		_, reason = fault.FieldOf(err)
		return t, reason, nil
	}
	if err != nil {
		return t, "", err
	}
	t, found, err := TaskNamed(tx, r.ProjectNo, ref.Engine, ref.TaskID)
	if err != nil {
		return t, "", err
	}
	f := &r.Filter
	switch {
	case !found:
		return t, "is unknown", nil
	case t.State != task.StoredState(f.State): // the rest of the filter tells lost from running
		return t, "is in the state " + t.State + ", not " + task.FilterWord(f.State), nil
	case f.Queue != "" && t.Queue != f.Queue:
		return t, "is not of the queue " + f.Queue, nil
	case f.Name != "" && t.Name != f.Name:
		return t, "is not of the name " + f.Name, nil
	}
	at := t.CreatedAt
	if task.IsOwnTime(f.Time) {
		at = t.activeAt
	}
	if f.excludes(at) {
		return t, "does not lie between since and until", nil
	}
	if matches, err := bulkRetryMatches(tx, r.ProjectNo, *f, t.ID); !matches {
		return t, "does not match the rest of the filter", err
	}
	return t, "", nil
}
