package task

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

const (
	// maxCheckedFailures bounds CountUnretried, which runs in write transactions.
	maxCheckedFailures = 1000
	// maxCheckedRepeats is how many tasks after the first failed one, and after the last, are compared with them.
	maxCheckedRepeats = 5000
)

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

// selectMember reads a task as a member of its group, with its name.
func selectMember(tx store.Reader, target RetryTarget) (t groupMember, name string, err error) {
	t.RetryTarget = target
	err = tx.QueryRow(`SELECT id, name FROM tasks WHERE project_no = ? AND engine = ? AND task_id = ?`,
		t.ProjectNo, t.Engine, t.TaskID).Scan(&t.id, &name)
	return t, name, err
}

// taskCall is a task's name and arguments, as they are stored.
type taskCall struct{ engine, name, args, kwargs string }

// datedCall is a taskCall with the arrival of its task.
type datedCall struct {
	taskCall
	at time.Time
}

const sqlCall = `SELECT t.engine, t.name, coalesce(t.args, ''), coalesce(t.kwargs, ''), t.created_at FROM tasks t `

func scanCall(row *store.Row) (c datedCall, err error) {
	err = row.Scan(&c.engine, &c.name, &c.args, &c.kwargs, &c.at)
	return c, err
}

func selectCall(tx store.Reader, t groupMember) (datedCall, error) {
	return scanCall(tx.QueryRow(sqlCall+`WHERE t.project_no = ? AND t.id = ?`, t.ProjectNo, t.id))
}

// selectSuccessesAfter lists the successes of a name that followed either task, oldest first. Retries are left out.
func selectSuccessesAfter(tx store.Reader, first, last groupMember, name string) ([]datedCall, error) {
	return store.All(tx, scanCall, sqlCall+`WHERE t.task_no IN (
		SELECT * FROM (SELECT task_no FROM tasks WHERE project_no = ?1 AND id > ?2 ORDER BY id LIMIT ?4)
		UNION SELECT * FROM (SELECT task_no FROM tasks WHERE project_no = ?1 AND id > ?3 ORDER BY id LIMIT ?4))
		AND t.state = 'success' AND t.name = ?5 AND NOT EXISTS (SELECT 1 FROM task_retries x INDEXED BY task_retries_by_new_task
		WHERE x.project_no = ?1 AND x.engine = t.engine AND x.new_task_id = t.task_id) ORDER BY t.created_at`,
		first.ProjectNo, first.id, last.id, maxCheckedRepeats, name)
}

// FailureGroupOf returns the group of a task's last failure, or uuid.Nil.
func FailureGroupOf(tx store.Reader, taskNo int64) (uuid.UUID, error) {
	_, group, err := lastFailure(tx, taskNo)
	return group, err
}
