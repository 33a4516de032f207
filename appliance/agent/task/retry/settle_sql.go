package retry

import (
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// The stored time is never before the task's own, whose worker's clock may be ahead.
const sqlSetSettled = `WITH RECURSIVE same_work (id) AS (SELECT ?3
UNION SELECT x.new_task_id FROM same_work CROSS JOIN task_retries x ON x.project_no = ?1 AND x.engine = ?2 AND x.task_id = same_work.id
UNION SELECT x.task_id FROM same_work CROSS JOIN task_retries x INDEXED BY task_retries_by_new_task
ON x.project_no = ?1 AND x.engine = ?2 AND x.new_task_id = same_work.id)
UPDATE tasks AS t SET settled_at = iif(?4, max(?5, ` + task.SQLActiveAt + `), NULL)
WHERE project_no = ?1 AND engine = ?2 AND task_id IN (SELECT id FROM same_work)`

func (t Target) SetSettled(tx *store.Tx, settled bool) error {
	return tx.Do(sqlSetSettled, t.ProjectNo, t.Engine, t.TaskID, settled, tx.Now())
}

// Unsettle applies to the tasks that a new command retries. One that is found settled later was therefore settled after it.
func Unsettle(tx *store.Tx, commandNo int64) error {
	return tx.Do(`UPDATE tasks SET settled_at = NULL WHERE settled_at IS NOT NULL AND (project_no, engine, task_id) IN
(SELECT project_no, engine, task_id FROM task_retries WHERE command_no = ? AND state = 'in_progress')`, commandNo)
}
