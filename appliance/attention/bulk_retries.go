package attention

import (
	"fmt"
	"slices"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// failedBulkRetries reports the tasks that agents could not retry. A bulk retry runs in the background, so nobody may be watching.
func (v survey) failedBulkRetries() error {
	ended, err := selectBulkRetriesWithFailures(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	listed := map[string]bool{} // ids of tasks
	for _, b := range ended {
		left, err := selectLeftByBulkRetry(v.tx, v.project.No, b.id)
		if err != nil {
			return err
		}
		if left.tasks == 0 {
			continue
		}
		c := Concern{ID: b.id, Name: left.name, Count: left.tasks, Since: b.endedAt, Detail: left.name + ": " + left.why}
		c.Title = fmt.Sprintf("a bulk retry has failed for %d of %s", left.tasks, human.Count(b.total, "task"))
		c.headline = c.Title + ", such as " + left.name
		if slices.ContainsFunc(left.ids, func(id string) bool { return !listed[id] }) {
			v.add(condition.BulkRetryFailed, c)
		} else { // a later bulk retry has failed for the same tasks, and has the entry
			v.addUnlisted(condition.BulkRetryFailed, c)
		}
		for _, id := range left.ids {
			listed[id] = true
		}
	}
	return err
}

// title keeps the failures of a bulk retry from reading like a new outage.
func (b failingBulkRetry) title(task string) string {
	return fmt.Sprintf("task %s failed again in a bulk retry (%d of %d so far)", task, b.failed, b.total)
}

func (v survey) endOfBulkRetry(x notify.Subject) (notify.Ending, error) {
	left, err := selectLeftByBulkRetry(v.tx, v.project.No, x.ID)
	found, err := store.Found(err)
	if !found || left.tasks > 0 {
		return expired, err
	}
	return removed("the tasks that a bulk retry had left have been retried", ""), nil
}
