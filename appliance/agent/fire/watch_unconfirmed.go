package fire

import (
	"context"
	"errors"
	"slices"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/store"
)

// Only an agent's result names a run's task. So for an unconfirmed run the watch looks for a task with the same name and arguments
// that was first reported after the run was sent and belongs to no other run. The application may have sent that task itself, so the
// run stays unconfirmed, but it raises no alert.

// soughtRun is an unconfirmed run whose task has not been found.
type soughtRun struct {
	no, projectNo int64
	sentAt        time.Time
	sent          schedule.Schedule // only its engine, task and arguments
}

func (r *soughtRun) matches(t sighting) bool {
	sameTask := r.projectNo == t.projectNo && r.sent.Engine == t.engine && r.sent.TaskName == t.name
	hasArguments := t.args != nil || t.kwargs != nil
	return sameTask && hasArguments && !t.storedAt.Before(r.sentAt) && r.sent.SendsArguments(t.args, t.kwargs)
}

// taskSearch is how far the tasks have been read for the sought runs.
type taskSearch struct {
	tail taskTail
	runs map[int64]bool
}

// errUndecided stops the search at a task that may belong to a run whose result is still to come.
var errUndecided = errors.New("another run of the task has no result yet")

func (w *Watch) findUnconfirmedTasks(ctx context.Context) error {
	var runs []soughtRun
	var newest int64
	err := w.fires.st.View(ctx, func(tx store.Reader) (err error) {
		if runs, err = soughtRuns(tx); err != nil {
			return err
		}
		if newest, err = newestTaskNo(tx); err != nil {
			return err
		}
		return w.search.include(tx, runs, newest, w.elapsed)
	})
	if err != nil || len(runs) == 0 {
		return err
	}
	var names []string
	for i := range runs {
		names = append(names, runs[i].sent.TaskName)
	}
	err = w.followTasks(ctx, &w.search.tail, newest, names, func(seen []sighting) error {
		for _, t := range seen {
			i := slices.IndexFunc(runs, func(r soughtRun) bool { return r.matches(t) })
			if i < 0 {
				continue
			}
			taken, err := w.takeTask(ctx, runs[i].no, t)
			if err != nil {
				return err
			}
			if taken {
				runs = slices.Delete(runs, i, i+1)
			}
		}
		return nil
	})
	if errors.Is(err, errUndecided) {
		return nil
	}
	return err
}

// include moves the search back to when each new run was sent, because its task may have come before it became unconfirmed.
func (s *taskSearch) include(tx store.Reader, runs []soughtRun, newest int64, elapsed time.Duration) error {
	if len(s.runs) == 0 {
		s.tail = taskTail{read: newest, settled: newest, mark: newest, markedAt: elapsed}
	}
	sought := map[int64]bool{}
	for i := range runs {
		sought[runs[i].no] = true
		if s.runs[runs[i].no] {
			continue
		}
		from, err := lastTaskBefore(tx, runs[i].sentAt, newest)
		if err != nil {
			return err
		}
		s.tail.read = min(s.tail.read, from)
		s.tail.settled = min(s.tail.settled, from)
	}
	s.runs = sought
	return nil
}

// lastTaskBefore returns the number behind which the tasks were stored at the time or later. It bisects, since tasks are numbered in
// the order of their arrival and no index has their time.
func lastTaskBefore(tx store.Reader, at time.Time, newest int64) (int64, error) {
	low, high := int64(0), newest
	for low < high {
		middle := (low + high) / 2
		t, err := firstTaskAfter(tx, middle)
		if err != nil {
			return 0, err
		}
		if t.storedAt.Before(at) {
			low = t.no
		} else {
			high = middle
		}
	}
	return low, nil
}

// takeTask notes a matching task as the run's, unless it belongs to another run.
func (w *Watch) takeTask(ctx context.Context, fireNo int64, t sighting) (taken bool, err error) {
	var claimed, undecided bool
	err = w.fires.st.View(ctx, func(tx store.Reader) (err error) {
		if claimed, err = hasRun(tx, t); err != nil || claimed {
			return err
		}
		undecided, err = awaitsResults(tx, t)
		return err
	})
	switch {
	case err != nil || claimed:
		return false, err
	case undecided:
		return false, errUndecided
	}
	err = w.fires.st.Update(ctx, "note the task of an unconfirmed run", func(tx *store.Tx) error {
		return setLikelyTask(tx, fireNo, t.taskID)
	})
	return err == nil, err
}

// claimTask corrects the unconfirmed runs that a task was taken for, when an agent's result shows whose it is.
func claimTask(tx *store.Tx, projectNo int64, taskID string) error {
	nos, err := takeBackTask(tx, projectNo, taskID)
	for i := 0; err == nil && i < len(nos); i++ {
		err = awaitAgain(tx, nos[i])
	}
	return err
}
