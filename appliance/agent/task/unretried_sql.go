package task

import (
	"fmt"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// maxCheckedFailures bounds CountUnretried, which runs in write transactions.
const maxCheckedFailures = 1000

// Unretried counts the failed tasks of a failure group that have no confirmed or waiting retry.
type Unretried struct {
	tasks   RetryCounts
	checked int
}

// CountUnretried checks the newest failures of a group.
func CountUnretried(tx store.Reader, group uuid.UUID) (u Unretried, err error) {
	u.tasks = RetryCounts{}
	err = store.Each(tx, func(row *store.Row) error {
		var failed bool
		var status RetryStatus
		err := row.Scan(status.Columns(&u.checked, &failed)...)
		if failed {
			u.tasks[status.State()]++
		}
		return err
	}, `WITH newest AS (SELECT event_no FROM failures WHERE failure_group_no = `+sqlGroupNo+`
		ORDER BY occurred_at DESC LIMIT ?)
		SELECT (SELECT count(*) FROM newest), t.state = 'failure', `+SQLRetryStatus+` FROM tasks t
		WHERE t.task_no IN (SELECT e.task_no FROM newest CROSS JOIN events e ON e.event_no = newest.event_no)`, group, maxCheckedFailures)
	return u, err
}

// String returns sentences, or "" if nothing is left. They use the past tense, because messages outlive the count.
func (u Unretried) String() string {
	var parts []string
	if n := u.tasks[NotRetried]; n > 0 {
		parts = append(parts, human.Plural(n, "task with this failure was", "tasks with this failure were")+" still not retried.")
	}
	if doubts := u.tasks.Doubts(); doubts != "" {
		parts = append(parts, doubts)
	}
	if u.checked == maxCheckedFailures {
		parts = append(parts, fmt.Sprintf("Only the newest %d failures were checked for retries.", u.checked))
	}
	return strings.Join(parts, " ")
}

// FailureGroupOf returns the group of a task's last failure, or uuid.Nil.
func FailureGroupOf(tx store.Reader, taskNo int64) (uuid.UUID, error) {
	_, group, err := lastFailure(tx, taskNo)
	return group, err
}
