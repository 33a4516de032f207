package retry

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// MessageLabel binds a sealed message to its task, so that it cannot be sent for another one or in another project.
func MessageLabel(project uuid.UUID, taskID string) []byte { return append(project[:], taskID...) }

// SQLNoFailure is the left_out of a row that only notes the steps of a started task.
const SQLNoFailure = `'no_failure'`

// EndOfExactRetry is the state in which the run of a command's exact retry has ended; Started while it has no end, and "" before that.
func EndOfExactRetry(tx store.Reader, commandNo int64) (state string, err error) {
	return store.Scalar[string](tx, `SELECT coalesce(max(end_state), '') FROM task_retries WHERE command_no = ?`, commandNo)
}

// SealedMessage returns the message that an exact retry sends; nil if there is none any more.
func (t Target) SealedMessage(tx store.Reader) (sealed []byte, queue string, err error) {
	err = tx.QueryRow(`SELECT m.sealed, t.queue FROM tasks t CROSS JOIN failure_reports m USING (task_no)
WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ? AND t.queue IS NOT NULL`, t.ProjectNo, t.Engine, t.TaskID).Scan(&sealed, &queue)
	return sealed, queue, store.NoRowIsZero(err)
}

const sqlMessageIsDone = `is_retried AND sealed IS NOT NULL AND EXISTS (SELECT 1 FROM tasks t WHERE t.task_no = failure_reports.task_no
AND (t.state = 'success' OR EXISTS (` + sqlLaterTasks + `n.state = 'success')))`

// SelectDoneMessages returns the numbers of the tasks whose message is no longer needed, because their retry has succeeded.
func SelectDoneMessages(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT task_no FROM failure_reports WHERE `+sqlMessageIsDone)
}

// DropDoneMessages deletes the messages of those tasks that are still done.
func DropDoneMessages(tx *store.Tx, taskNos []int64) error {
	list, err := store.JSONText(taskNos)
	if err == nil {
		err = tx.Do(`UPDATE failure_reports SET sealed = NULL WHERE task_no IN (SELECT value FROM json_each(?)) AND `+sqlMessageIsDone, list)
	}
	return err
}

// ResealMessages encrypts with the current master secret what a previous one has sealed.
func ResealMessages(box *secret.Sealer) sliced.Pass {
	const slice = 20 // each can have a megabyte
	type message struct {
		taskNo  int64
		project uuid.UUID
		taskID  string
		sealed  []byte
	}
	return sliced.Pass{Step: func(tx *store.Tx, before int64) (changed int, next int64, err error) {
		all, err := store.All(tx, func(row *store.Row) (m message, err error) {
			err = row.Scan(&m.taskNo, &m.project, &m.taskID, &m.sealed)
			return m, err
		}, `SELECT m.task_no, p.id, t.task_id, m.sealed FROM failure_reports m CROSS JOIN tasks t USING (task_no)
CROSS JOIN projects p USING (project_no) WHERE m.task_no < ? AND m.sealed IS NOT NULL ORDER BY m.task_no DESC LIMIT ?`, before, slice)
		for _, m := range all {
			label := MessageLabel(m.project, m.taskID)
			if text, current, unreadable := box.Open(m.sealed, label); err == nil && unreadable == nil && !current {
				err = tx.Do(`UPDATE failure_reports SET sealed = ? WHERE task_no = ?`, box.Seal(text, label), m.taskNo)
				changed++
			}
		}
		if len(all) == slice {
			next = all[slice-1].taskNo
		}
		return changed, next, err
	}}
}
