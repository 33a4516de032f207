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

// Unretried counts the failed tasks of a failure group that have no confirmed or waiting retry, and those whose retry has not succeeded.
type Unretried struct {
	tasks                   RetryCounts
	failedAgain, unfinished int // of those that were retried
	checked                 int
}

// sqlLastRetryState sums up the tasks to which the retries of the failed task t have led: success if one has succeeded, failure if
// all have failed, and otherwise pending. It is NULL if there is none, or if one has failed in the same group and so counts by itself.
const sqlLastRetryState = `(WITH RECURSIVE line (task_id, step) AS (SELECT t.task_id, 0 UNION ALL SELECT x.new_task_id, step + 1 FROM line
CROSS JOIN task_retries x ON x.project_no = t.project_no AND x.engine = t.engine AND x.task_id = line.task_id
WHERE x.state = 'retried' AND x.new_task_id <> x.task_id AND step < 100 LIMIT 200)
SELECT iif(max(n.state IS 'failure' AND n.task_no IN (SELECT task_no FROM members)), NULL, iif(max(n.state IS 'success'), 'success',
	iif(min(n.state IS 'failure'), 'failure', 'pending')))
FROM line LEFT JOIN tasks n ON n.project_no = t.project_no AND n.engine = t.engine AND n.task_id = line.task_id WHERE step > 0 HAVING count(*) > 0)`

// CountUnretried checks the newest failures of a group.
func CountUnretried(tx store.Reader, group uuid.UUID) (u Unretried, err error) {
	u.tasks = RetryCounts{}
	err = store.Each(tx, func(row *store.Row) error {
		var failed bool
		var status RetryStatus
		var retry string
		err := row.Scan(status.Columns(&u.checked, &failed, &retry)...)
		if !failed {
			return err
		}
		u.tasks[status.State()]++
		switch {
		case status.State() != Retried:
		case retry == Failure:
			u.failedAgain++
		case retry == Pending:
			u.unfinished++
		}
		return err
	}, `WITH newest AS (SELECT event_no FROM failures WHERE failure_group_no = `+sqlGroupNo+`
		ORDER BY occurred_at DESC LIMIT ?),
		members AS MATERIALIZED (SELECT e.task_no FROM newest CROSS JOIN events e ON e.event_no = newest.event_no)
		SELECT (SELECT count(*) FROM newest), t.state = 'failure', coalesce(`+sqlLastRetryState+`, ''), `+SQLRetryStatus+` FROM tasks t
		WHERE t.task_no IN (SELECT task_no FROM members)`, group, maxCheckedFailures)
	return u, err
}

// TitleNote keeps the first line of an all-clear from reading as if the failed work were done. It is "" if none is known to be left.
func (u Unretried) TitleNote() string {
	n := u.tasks[NotRetried] + u.tasks[RetryInProgress] + u.failedAgain + u.unfinished
	if n == 0 {
		return ""
	}
	note := human.Plural(n, "task is", "tasks are") + " not done"
	if u.checked == maxCheckedFailures {
		note = "at least " + note
	}
	return "; " + note
}

// WithResults is String, and what has become of the retries.
func (u Unretried) WithResults() string {
	var parts []string
	if u.failedAgain > 0 {
		parts = append(parts, retriesOfTasks(u.failedAgain)+" failed again.")
	}
	if n := u.unfinished + u.tasks[RetryInProgress]; n > 0 {
		parts = append(parts, retriesOfTasks(n)+" had not succeeded.")
	}
	return strings.TrimSpace(strings.Join(append(parts, u.String()), " "))
}

func retriesOfTasks(n int) string {
	if n == 1 {
		return "The retry of 1 task"
	}
	return "The retries of " + human.Count(n, "task")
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
