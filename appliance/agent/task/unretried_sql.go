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
	tasks, unconfirmed, checked int
}

// CountUnretried checks the newest failures of a group.
func CountUnretried(tx store.Reader, group uuid.UUID) (u Unretried, err error) {
	err = tx.QueryRow(`WITH newest AS (SELECT event_no FROM failures WHERE failure_group_no = `+sqlGroupNo+`
		ORDER BY occurred_at DESC LIMIT ?)
		SELECT count(*), coalesce(sum(`+SQLRetryUnconfirmed+`), 0), (SELECT count(*) FROM newest) FROM tasks t
		WHERE t.task_no IN (SELECT e.task_no FROM newest CROSS JOIN events e ON e.event_no = newest.event_no)
		AND +t.state = 'failure' AND NOT `+SQLRetried, group, maxCheckedFailures).Scan(&u.tasks, &u.unconfirmed, &u.checked)
	return u, err
}

// String returns sentences, or "" if nothing is left. They use the past tense, because messages outlive the count.
func (u Unretried) String() string {
	var parts []string
	if u.tasks > u.unconfirmed {
		parts = append(parts, human.Plural(u.tasks-u.unconfirmed, "task with this failure was", "tasks with this failure were")+" still not retried.")
	}
	if u.unconfirmed > 0 {
		parts = append(parts, human.Count(u.unconfirmed, "task")+" with this failure had an unconfirmed retry.")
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
