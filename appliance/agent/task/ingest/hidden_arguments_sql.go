package ingest

import (
	"encoding/json"

	"signalbox/store"
)

// hasEventStream reports whether the project reads Celery's events, or will once its broker is back.
func hasEventStream(tx store.Reader, projectNo int64) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM brokers WHERE project_no = ?1 AND events)
OR EXISTS (SELECT 1 FROM event_streams WHERE project_no = ?1 AND state <> 'off')`, projectNo)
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
	return store.Column[string](tx, `SELECT j.value FROM json_each(?2) j
WHERE EXISTS (SELECT 1 FROM task_retries x WHERE x.project_no = ?1 AND x.engine = 'celery' AND x.new_task_id = j.value)`, projectNo, string(list))
}
