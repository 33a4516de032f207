package bulkretry

import (
	"context"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// readOutcomes counts what has become of the tasks.
func (b *BulkRetry) readOutcomes(tx store.Reader) error {
	work, err := b.work(tx)
	b.Outcomes = task.OutcomeCounts{}
	for _, w := range work {
		b.Outcomes[w.Outcome]++
		b.StepCounts.AddWork(w)
	}
	return err
}

// work returns the outcomes of all tasks, by position.
func (b *BulkRetry) work(tx store.Reader) ([]task.Work, error) {
	ids, err := bulkRetryTaskIDs(tx, b.No)
	if err != nil {
		return nil, err
	}
	return task.WorkOf(tx, b.ProjectNo, b.Engine, ids, b.CommandNo)
}

// TaskFilter selects tasks of a bulk retry. Zero fields do not filter.
type TaskFilter struct {
	Status  TaskStatus
	Outcome task.Outcome
}

// tasks returns up to limit tasks after a position, with their outcomes.
func (b *BulkRetry) tasks(tx store.Reader, f TaskFilter, after, limit int) (found []TaskRow, err error) {
	for len(found) < limit {
		rows, err := bulkRetryTasks(tx, b.No, f.Status, after, limit)
		if err != nil || len(rows) == 0 {
			return found, err
		}
		ids := make([]string, len(rows))
		for i := range rows {
			ids[i] = rows[i].TaskID
		}
		work, err := task.WorkOf(tx, b.ProjectNo, b.Engine, ids, b.CommandNo)
		if err != nil {
			return nil, err
		}
		for i, row := range rows {
			row.Work = work[i]
			if len(found) < limit && (f.Outcome == "" || f.Outcome == row.Outcome) {
				found = append(found, row)
			}
			after = row.Position
		}
	}
	return found, nil
}

// failedAgain finds the tasks that Filter.FailedAgainIn selects: for each piece of work, the last task that failed.
func (s *Service) failedAgain(ctx context.Context, r Request) (tasks []Task, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		b, err := find(tx, r.ProjectNo, r.Filter.FailedAgainIn)
		if fault.Is(err, fault.NotFound) {
			return fault.Field("filter.failed_again_in", "must be the id of a bulk retry of this project")
		}
		if err != nil {
			return err
		}
		work, err := b.work(tx)
		if err != nil {
			return err
		}
		seen := map[string]bool{}
		for _, w := range work {
			if w.Outcome != task.OutcomeFailedAgain || seen[w.LastTaskID] {
				continue
			}
			seen[w.LastTaskID] = true
			t, _, err := TaskNamed(tx, r.ProjectNo, b.Engine, w.LastTaskID)
			if err != nil {
				return err
			}
			matches, err := bulkRetryMatches(tx, r.ProjectNo, r.Filter, t.ID)
			if err != nil {
				return err
			}
			if matches {
				tasks = append(tasks, t)
			}
		}
		return nil
	})
	return tasks, err
}
