package records

import (
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

func (t maskedTable) selectBefore(tx store.Reader, before int64, limit int) ([]maskedRow, error) {
	var names []string
	for _, c := range t.columns {
		names = append(names, c.name)
	}
	return store.All(tx, func(row *store.Row) (r maskedRow, err error) {
		r.values = make([][]byte, len(names))
		targets := []any{&r.no}
		for i := range r.values {
			targets = append(targets, &r.values[i])
		}
		err = row.Scan(targets...)
		return r, err
	}, `SELECT rowid, `+strings.Join(names, ", ")+` FROM `+t.name+` WHERE rowid < ? ORDER BY rowid DESC LIMIT ?`, before, limit)
}

// update also drops the task's segment of the index, where the hash of a PIN would give it away.
func (t maskedTable) update(tx *store.Tx, rowNo int64, values map[string]string) error {
	for column, value := range values {
		if err := tx.Do(`UPDATE `+t.name+` SET `+column+` = ? WHERE rowid = ?`, value, rowNo); err != nil {
			return err
		}
	}
	if !t.isIndexed {
		return nil
	}
	return tx.Do(`UPDATE task_segments SET state = 'stale' WHERE state <> 'stale'
AND segment_no = (SELECT segment_no FROM segment_of_task WHERE task_no = (SELECT task_no FROM `+t.name+` WHERE rowid = ?))`, rowNo)
}

func argumentsToSeal(tx store.Reader, taskNo int64) (t task.Task, project uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT t.engine, t.args, t.kwargs, t.sealed, p.id FROM tasks t JOIN projects p USING (project_no) WHERE t.task_no = ?`,
		taskNo).Scan(&t.Engine, &t.Args, &t.Kwargs, &t.Sealed, &project)
	return t, project, err
}

func storeSealed(tx *store.Tx, taskNo int64, sealed []byte) error {
	return tx.Do(`UPDATE tasks SET sealed = ? WHERE task_no = ?`, store.BytesOrNull(sealed), taskNo)
}

func blocksBefore(tx store.Reader, before int64, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT block_no FROM event_blocks WHERE block_no < ? ORDER BY block_no DESC LIMIT ?`, before, limit)
}
