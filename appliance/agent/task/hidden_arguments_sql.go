package task

import (
	"encoding/json"

	"signalbox/store"
)

// storedArguments returns nil for a task that has been deleted.
func storedArguments(tx store.Reader, taskNo int64) (args, kwargs []byte, err error) {
	err = tx.QueryRow(`SELECT args, kwargs FROM tasks WHERE task_no = ?`, taskNo).Scan(&args, &kwargs)
	return args, kwargs, store.NoRowIsZero(err)
}

// reportTypes is a list of JSON types in SQL, which tell the sources of arguments apart.
type reportTypes string

const (
	agentsValues reportTypes = `('array', 'object')`
	celerysText  reportTypes = `('text')`
	anyReport    reportTypes = `('array', 'object', 'text')`
)

// replaceArguments overwrites the field, which is args or kwargs, in a task and in its events, where it has one of the types.
func replaceArguments(tx *store.Tx, taskNo int64, field string, value []byte, types reportTypes) error {
	_, err := tx.Exec(`UPDATE tasks SET `+field+` = ? WHERE task_no = ?
AND iif(json_valid(`+field+`, 2), json_type(`+field+`) IN `+string(types)+`, 1)`, string(value), taskNo)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`UPDATE events SET payload = json_set(payload, ?1, json(?2))
WHERE task_no = ?3 AND iif(json_valid(payload, 2) AND json_valid(?2, 2), json_type(payload, ?1) IN `+string(types)+`, 0)`,
		"$."+field, string(value), taskNo)
	return err
}

// retriesAmong returns those of the Celery tasks that a retry has made.
func retriesAmong(tx store.Reader, projectNo int64, taskIDs []string) ([]string, error) {
	if len(taskIDs) == 0 {
		return nil, nil
	}
	list, err := json.Marshal(taskIDs)
	if err != nil {
		return nil, err
	}
	return store.All(tx, func(row *store.Row) (id string, err error) {
		err = row.Scan(&id)
		return id, err
	}, `SELECT j.value FROM json_each(?2) j
WHERE EXISTS (SELECT 1 FROM task_retries x WHERE x.project_no = ?1 AND x.engine = 'celery' AND x.new_task_id = j.value)`, projectNo, string(list))
}
