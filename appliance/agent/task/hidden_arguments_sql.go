package task

import "signalbox/store"

// storedArguments returns nil for a task that has been deleted.
func storedArguments(tx store.Reader, taskNo int64) (args, kwargs []byte, err error) {
	err = tx.QueryRow(`SELECT args, kwargs FROM tasks WHERE task_no = ?`, taskNo).Scan(&args, &kwargs)
	return args, kwargs, store.NoRowIsZero(err)
}

// replaceArguments overwrites the field, which is args or kwargs, in a task and in its events.
func replaceArguments(tx *store.Tx, taskNo int64, field string, value []byte) error {
	if _, err := tx.Exec(`UPDATE tasks SET `+field+` = ? WHERE task_no = ?`, string(value), taskNo); err != nil {
		return err
	}
	_, err := tx.Exec(`UPDATE events SET payload = json_set(payload, ?1, json(?2))
WHERE task_no = ?3 AND iif(json_valid(payload), json_type(payload, ?1) IN ('array', 'object'), 0)`, "$."+field, string(value), taskNo)
	return err
}
