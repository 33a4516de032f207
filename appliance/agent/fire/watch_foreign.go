package fire

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// No agent reports that another scheduler has sent a task, so its runs are recognised among the tasks that workers report. New
// tasks are read here, in the background, because an index on their names would slow ingest down.

// tailSlice is how many tasks one read covers, and how far back the first read after a start begins.
const tailSlice = 5000

// taskTail is how far the tasks have been read. Each is read twice, since its name may arrive later than its first event.
type taskTail struct {
	begun         bool
	read          int64 // up to this task once
	settled, mark int64 // up to settled twice; mark was read when markedAt was
	markedAt      time.Duration
}

// sighting is a task that has the name of some schedule's task.
type sighting struct {
	no, projectNo        int64
	engine, name, taskID string
	args, kwargs         []byte
	at                   time.Time // by its worker's clock
	storedAt             time.Time
}

func (w *Watch) recordForeignRuns(ctx context.Context, watched []schedule.Watched) error {
	byTask := map[string][]*schedule.Schedule{}
	var names []string
	for i := range watched {
		if s := &watched[i]; !s.Ours() && !s.Excused {
			byTask[s.TaskName], names = append(byTask[s.TaskName], &s.Schedule), append(names, s.TaskName)
		}
	}
	if len(names) == 0 {
		w.tail = taskTail{}
		return nil
	}
	var newest int64
	if err := w.fires.st.View(ctx, func(tx store.Reader) (err error) { newest, err = newestTaskNo(tx); return err }); err != nil {
		return err
	}
	t := &w.tail
	if !t.begun {
		from := max(0, newest-tailSlice)
		*t = taskTail{begun: true, read: from, settled: from, mark: newest, markedAt: w.elapsed}
	}
	return w.followTasks(ctx, t, newest, names, func(seen []sighting) error {
		return w.fires.st.Update(ctx, "record runs of other schedulers", func(tx *store.Tx) error { return recordRuns(tx, seen, byTask) })
	})
}

// followTasks passes the new tasks with one of the names to found, and moves the tail.
func (w *Watch) followTasks(ctx context.Context, t *taskTail, newest int64, names []string, found func([]sighting) error) error {
	// Two of these periods fit into the grace, so a run that got its name late is found before it is missed.
	if w.elapsed-t.markedAt >= w.opts.Grace*2/5 {
		if err := w.readTasks(ctx, &t.settled, t.mark, names, found); err != nil {
			return err
		}
		t.mark, t.markedAt = newest, w.elapsed
	}
	return w.readTasks(ctx, &t.read, newest, names, found)
}

// readTasks passes the tasks after the cursor to found, and moves the cursor.
func (w *Watch) readTasks(ctx context.Context, cursor *int64, upTo int64, names []string, found func([]sighting) error) error {
	for *cursor < upTo {
		end := min(*cursor+tailSlice, upTo)
		seen, err := store.Get(ctx, w.fires.st, func(tx store.Reader) ([]sighting, error) {
			return tasksNamed(tx, *cursor, end, names)
		})
		if err == nil && len(seen) > 0 {
			err = found(seen)
		}
		if err != nil {
			return err
		}
		*cursor = end
	}
	return nil
}

func recordRuns(tx *store.Tx, seen []sighting, byTask map[string][]*schedule.Schedule) error {
	newest := map[int64]sighting{} // by schedule
	for _, t := range seen {
		for _, s := range byTask[t.name] {
			if s.OnlyExpects() && s.ProjectNo == t.projectNo && s.Engine == t.engine { // its tasks may be many, so it lists no runs
				newest[s.No] = t
			}
		}
		senders, certain := possibleSenders(t, byTask[t.name])
		for _, s := range senders {
			newest[s.No] = t
			if !certain {
				continue
			}
			added, err := insertForeignRun(tx, s, uuid.NewSHA1(s.ID, []byte(t.taskID)), t)
			if err == nil && added {
				err = schedule.CountRun(tx, s.No, t.at)
			}
			if err != nil {
				return err
			}
		}
	}
	for no, t := range newest {
		s, err := schedule.ByNo(tx, no)
		if fault.Is(err, fault.NotFound) || err == nil && (!s.IsEnabled || t.no <= s.SeenTaskNo) {
			continue
		}
		if err == nil {
			// From now and not from the task's time, which is by a worker's clock.
			err = schedule.SetExpectation(tx, no, schedule.Expectation{SeenAt: &t.at, SeenTaskNo: t.no, DueAt: s.ExpectedAfter(tx.Now())})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// possibleSenders returns the schedules that may have sent a task. Those with its arguments list it as a run. Where none has
// them, the task only keeps their alerts away: agents mask and convert arguments, so it may be a run all the same. It is not one
// of a schedule whose runs have been recognised before, if its arguments came whole.
func possibleSenders(t sighting, named []*schedule.Schedule) (senders []*schedule.Schedule, certain bool) {
	all := slices.DeleteFunc(slices.Clone(named), func(s *schedule.Schedule) bool {
		return s.ProjectNo != t.projectNo || s.Engine != t.engine || s.OnlyExpects()
	})
	if t.args == nil && t.kwargs == nil { // some engines report none
		return all, len(all) == 1
	}
	args, kwargs := t.args, t.kwargs
	if printed := retry.ReadPrintedArguments(args, kwargs); printed.Obstacle == nil {
		args, kwargs = printed.Args, printed.Kwargs
	}
	if same := slices.DeleteFunc(slices.Clone(all), func(s *schedule.Schedule) bool { return !s.SendsArguments(args, kwargs) }); len(same) > 0 {
		return same, true
	}
	if json.Unmarshal(t.args, new([]any)) == nil && !argument.HasMask(t.args) && !argument.HasMask(t.kwargs) {
		all = slices.DeleteFunc(all, func(s *schedule.Schedule) bool { return s.TotalRuns > 0 })
	}
	return all, false
}
