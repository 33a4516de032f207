package task

import "signalbox/store"

func addHidingName(tx *store.Tx, projectNo int64, name string) error {
	_, err := tx.Exec(`INSERT INTO hiding_task_names (project_no, name, masked_up_to, last_task_no)
VALUES (?, ?, 0, (SELECT max(task_no) FROM tasks)) ON CONFLICT DO NOTHING`, projectNo, name)
	return err
}

func isHidingName(tx store.Reader, projectNo int64, name string) (is bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM hiding_task_names WHERE project_no = ? AND name = ?)`, projectNo, name).Scan(&is)
	return is, err
}

func unfinishedHidingName(tx store.Reader) (n hidingName, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT project_no, name, masked_up_to, last_task_no FROM hiding_task_names
WHERE masked_up_to < last_task_no LIMIT 1`).Scan(&n.projectNo, &n.name, &n.maskedUpTo, &n.lastTaskNo))
	return n, found, err
}

type earlierTask struct {
	no int64
	id string
	argumentsRow
}

// nextTasks returns the name's next tasks, and the number up to which there are no others.
func (n hidingName) nextTasks(tx store.Reader) (tasks []earlierTask, upTo int64, err error) {
	err = tx.QueryRow(`SELECT min(?2, coalesce((SELECT task_no FROM tasks WHERE task_no > ?1 ORDER BY task_no LIMIT 1 OFFSET ?3), ?2))`,
		n.maskedUpTo, n.lastTaskNo, maskScan).Scan(&upTo)
	if err != nil {
		return nil, 0, err
	}
	tasks, err = store.All(tx, func(row *store.Row) (t earlierTask, err error) {
		err = row.Scan(&t.no, &t.id, &t.args, &t.kwargs, &t.facts)
		return t, err
	}, `SELECT task_no, task_id, args, kwargs, argument_facts FROM tasks NOT INDEXED
WHERE task_no > ? AND task_no <= ? AND project_no = ? AND engine = 'celery' AND name = ? ORDER BY task_no LIMIT ?`,
		n.maskedUpTo, upTo, n.projectNo, n.name, maskBatch)
	if len(tasks) == maskBatch {
		upTo = tasks[maskBatch-1].no
	}
	return tasks, upTo, err
}

func (n hidingName) advance(tx *store.Tx, upTo int64) error {
	_, err := tx.Exec(`UPDATE hiding_task_names SET masked_up_to = ? WHERE project_no = ? AND name = ?`, upTo, n.projectNo, n.name)
	return err
}
