package task

import (
	"encoding/json"
	"fmt"
	"time"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/store"
)

// storedArguments returns zero for a task that has been deleted.
func storedArguments(tx store.Reader, taskNo int64) (r argumentsRow, err error) {
	err = tx.QueryRow(`SELECT args, kwargs, argument_facts FROM tasks WHERE task_no = ?`, taskNo).Scan(&r.args, &r.kwargs, &r.facts)
	return r, store.NoRowIsZero(err)
}

// earliestAgentReport returns zeros if the task's receipts are packed, or have no values of an agent.
func earliestAgentReport(tx store.Reader, taskNo int64) (args, kwargs []byte, at time.Time, err error) {
	err = tx.QueryRow(`SELECT iif(json_type(payload, '$.args') = 'array', payload -> 'args', NULL),
iif(json_type(payload, '$.kwargs') = 'object', payload -> 'kwargs', NULL), occurred_at
FROM events INDEXED BY events_of_task WHERE task_no = ? AND kind = 'task.received'
AND iif(json_valid(payload, 2), json_type(payload, '$.args') = 'array' OR json_type(payload, '$.kwargs') = 'object', 0)
ORDER BY occurred_at, event_no LIMIT 1`, taskNo).Scan(&args, &kwargs, &at)
	return args, kwargs, at, store.NoRowIsZero(err)
}

// storeArgumentFacts writes those that have changed. Most tasks of a transaction have the same.
func storeArgumentFacts(tx *store.Tx, rows []*taskRow) error {
	changed := map[argumentFacts][]int64{}
	for _, row := range rows {
		if row.facts != row.storedFacts {
			changed[row.facts] = append(changed[row.facts], row.task.No)
		}
	}
	for facts, taskNos := range changed {
		list, err := json.Marshal(taskNos)
		if err != nil {
			return err
		}
		_, err = tx.Exec(`UPDATE tasks SET argument_facts = ? WHERE task_no IN (SELECT value FROM json_each(?))`, int64(facts), string(list))
		if err != nil {
			return err
		}
	}
	return nil
}

// reportKind is a condition in SQL on a JSON document and a path in it. The type of the value tells the sources of arguments apart.
type reportKind string

const (
	agentsValues reportKind = `json_type(%[1]s, %[2]s) IN ('array', 'object')`
	celerysText  reportKind = `json_type(%[1]s, %[2]s) = 'text'`
	anyReport    reportKind = `json_type(%[1]s, %[2]s) IN ('array', 'object', 'text')`
	textOfRetry             = celerysText + ` AND %[1]s ->> 'retries' > 0`
	anyValues               = anyReport + ` AND %[1]s -> %[2]s NOT IN ('[]', '{}', '"()"', '"[]"', '"{}"')`
)

func (k reportKind) at(document, path string) string { return fmt.Sprintf(string(k), document, path) }

// replaceArguments overwrites the field, which is args or kwargs, in a task and in its events, where it is of the kind.
func replaceArguments(tx *store.Tx, taskNo int64, field string, value []byte, kind reportKind) error {
	_, err := tx.Exec(`UPDATE tasks SET `+field+` = ?, sealed = NULL WHERE task_no = ?
AND iif(json_valid(`+field+`, 2), `+kind.at(field, `'$'`)+`, 1)`, string(value), taskNo)
	if err != nil {
		return err
	}
	return replaceInEvents(tx, taskNo, field, value, kind)
}

// replaceInEvents covers rows and blocks. A damaged block cannot be read, and is left to retention.
func replaceInEvents(tx *store.Tx, taskNo int64, field string, value []byte, kind reportKind) error {
	const replaced = `json_set(payload, ?1, json(?2))`
	applies := `iif(json_valid(payload, 2) AND json_valid(?2, 2), ` + kind.at("payload", "?1") + `, 0)`
	path := "$." + field
	if _, err := tx.Exec(`UPDATE events SET payload = `+replaced+` WHERE task_no = ?3 AND `+applies, path, string(value), taskNo); err != nil {
		return err
	}
	blocks, err := blocksOfTask(tx, taskNo)
	if err != nil {
		return err
	}
	for _, no := range blocks {
		var failed error
		_, err := editBlock(tx, no, func(e *eventblock.Event) bool {
			if e.TaskNo == taskNo && failed == nil {
				failed = tx.QueryRow(`SELECT iif(`+applies+`, `+replaced+`, payload) FROM (SELECT ?3 AS payload)`,
					path, string(value), string(e.Payload)).Scan(&e.Payload)
			}
			return true
		})
		if failed != nil {
			return failed
		}
		if err != nil && !isDamaged(err) {
			return err
		}
	}
	return nil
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
