package task

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// maxCheckedFailures bounds CountUnretried, which runs in write transactions.
const maxCheckedFailures = 1000

// groupMember is a task of a failure group that is still failed.
type groupMember struct {
	RetryTarget
	id      uuid.UUID
	retries RetryState
}

// selectFailedOfGroup returns them in the order of their arrival, and how many failures were checked.
func selectFailedOfGroup(tx store.Reader, group uuid.UUID) (tasks []groupMember, checked int, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var t groupMember
		var isFailed bool
		var status RetryStatus
		err := row.Scan(status.Columns(&checked, &isFailed, &t.id, &t.ProjectNo, &t.Engine, &t.TaskID)...)
		if t.retries = status.State(); isFailed {
			tasks = append(tasks, t)
		}
		return err
	}, `WITH newest AS (SELECT event_no FROM failures WHERE failure_group_no = `+sqlGroupNo+` ORDER BY occurred_at DESC LIMIT ?)
		SELECT (SELECT count(*) FROM newest), t.state = 'failure', t.id, t.project_no, t.engine, t.task_id, `+SQLRetryStatus+` FROM tasks t
		WHERE t.task_no IN (SELECT e.task_no FROM newest CROSS JOIN events e ON e.event_no = newest.event_no) ORDER BY +t.id`,
		group, maxCheckedFailures)
	return tasks, checked, err
}

// FailureGroupOf returns the group of a task's last failure, or uuid.Nil.
func FailureGroupOf(tx store.Reader, taskNo int64) (uuid.UUID, error) {
	_, group, err := lastFailure(tx, taskNo)
	return group, err
}
