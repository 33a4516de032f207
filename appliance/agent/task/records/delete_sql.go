package records

import (
	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/store"
)

// DeleteHook receives the tasks that a user deletes, in that transaction, after their rows and the data of their events are gone.
type DeleteHook func(tx *store.Tx, projectNo int64, deleted []task.Ref) error

// deleteTasks removes those of the tasks that pass the filter, and their text.
func (r *Service) deleteTasks(tx *store.Tx, projectNo int64, f task.Filter, ids []uuid.UUID) (removed int, err error) {
	q := store.Where{}
	task.MatchTasks(&q, projectNo, f)
	q.And("t.id = ?", uuid.Nil)
	text := q.Text(`DELETE FROM tasks AS t`) + ` RETURNING task_no, engine, task_id`
	var deleted []task.Ref
	var taskNos []int64
	for _, id := range ids {
		q.Args[len(q.Args)-1] = id
		var no int64
		var ref task.Ref
		found, err := store.Found(tx.QueryRow(text, q.Args...).Scan(&no, &ref.Engine, &ref.TaskID))
		if err != nil {
			return 0, err
		}
		if found {
			taskNos = append(taskNos, no)
			deleted = append(deleted, ref)
		}
	}
	err = emptyEvents(tx, taskNos)
	if err == nil && r.onDelete != nil {
		err = r.onDelete(tx, projectNo, deleted)
	}
	return len(deleted), err
}

// emptyEvents removes the data of the tasks' events. The events stay, so that one which an agent sends again is known as a duplicate
// and does not bring the text back.
func emptyEvents(tx *store.Tx, taskNos []int64) error {
	for _, taskNo := range taskNos {
		if err := tx.Do(`UPDATE events SET payload = '{}' WHERE task_no = ?`, taskNo); err != nil {
			return err
		}
	}
	return packed.EditTasks(tx, taskNos, func(e *eventblock.Event) error {
		e.Payload = []byte("{}")
		return nil
	})
}
