package command

import (
	"encoding/json"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const celeryWorkers = ` WHERE project_no = ? AND engine = 'celery'`

// selectWorker finds a Celery worker by name.
func selectWorker(tx store.Reader, projectNo int64, name string) (w Worker, found bool, err error) {
	err = tx.QueryRow(`SELECT state = 'online', coalesce(`+task.SQLReport+`, 'null') FROM workers w`+celeryWorkers+` AND name = ?`, projectNo, name).
		Scan(&w.Online, store.JSON(&w.Report))
	return w, err == nil, store.NoRowIsZero(err)
}

// selectPoolSize returns nil for a size that is not known. leaving are the processes that open commands remove, and those that agents
// were told to remove since the time.
func selectPoolSize(tx store.Reader, projectNo int64, worker string, since time.Time) (size *int64, leaving int64, err error) {
	err = tx.QueryRow(`SELECT (SELECT concurrency FROM workers WHERE project_no = ?1 AND engine = 'celery' AND name = ?2),
		(SELECT coalesce(sum(c.payload ->> 'delta'), 0) FROM (SELECT * FROM commands WHERE project_no = ?1 ORDER BY command_no DESC LIMIT 1000) c
		JOIN agents a USING (agent_no) WHERE c.action = 'pool_shrink' AND c.target_id = ?2
		AND (c.completed_at IS NULL OR c.status IN ('completed', 'timeout') AND c.completed_at > ?3 AND NOT a.is_stream))`,
		projectNo, worker, since).Scan(&size, &leaving)
	return size, leaving, err
}

// workerMayBeStarting reports whether a process has said hello after the time and has not reported as a worker since.
func workerMayBeStarting(tx store.Reader, projectNo int64, after time.Time) (may bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM agents a JOIN agent_workers s ON s.agent_no = a.agent_no
		WHERE a.project_no = ? AND s.state = 'online' AND s.pid IS NOT NULL AND s.last_connect_at > ?
		AND NOT EXISTS (SELECT 1 FROM workers w`+celeryWorkers+` AND `+task.SQLLastHeartbeat+` >= s.last_connect_at AND report ->> 'pid' = s.pid))`,
		projectNo, after, projectNo)
}

// reportingWorkers names online Celery workers that have a report.
func reportingWorkers(tx store.Reader, projectNo int64, limit int) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM workers`+celeryWorkers+` AND state = 'online' AND report IS NOT NULL ORDER BY name LIMIT ?`,
		projectNo, limit)
}

// workersLack reports whether Celery workers are known and each has listed its tasks without this one.
func workersLack(tx store.Reader, projectNo int64, task string) (lack bool, err error) {
	return store.Scalar[bool](tx, `SELECT coalesce(min(json_type(report, '$.tasks') IS 'array'
		AND NOT EXISTS (SELECT 1 FROM json_each(report, '$.tasks') WHERE value = ?)), 0)
		FROM workers`+celeryWorkers+` AND state <> 'offline'`, task, projectNo)
}

// reportUnchanged finds the worker whose report differs from the new one only in its age.
var reportUnchanged = store.NewRefresher("workers", "report", `project_no = ?2 AND engine = 'celery' AND name = ?3
AND json_remove(report, '$.uptime', '$.heard_at') = json_remove(?1, '$.uptime', '$.heard_at')`)

// setWorkerReport replaces the report of a Celery worker.
func setWorkerReport(tx *store.Tx, projectNo int64, name string, report *task.WorkerReport) error {
	text, err := json.Marshal(report)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode the report of a worker")
	}
	isSame, err := tx.Refresh(reportUnchanged, string(text), projectNo, name)
	if err != nil || isSame {
		return err
	}
	return tx.Do(`UPDATE workers SET report = ?`+celeryWorkers+` AND name = ?`, string(text), projectNo, name)
}

// commandsAwaitingRestart lists the restarts of a worker that its agent has answered and that are still open.
func commandsAwaitingRestart(tx store.Reader, projectNo int64, worker string) ([]int64, error) {
	return store.Column[int64](tx, `SELECT command_no FROM commands INDEXED BY commands_deadline WHERE `+OpenCommands+`
		AND action = 'restart_worker' AND result IS NOT NULL AND project_no = ? AND target_id = ?`, projectNo, worker)
}

// enginesOfTarget lists the engines that have a worker or a queue of the name; none for other kinds of target.
func enginesOfTarget(tx store.Reader, projectNo int64, targetType, name string) ([]string, error) {
	table := map[string]string{"worker": "workers", "queue": "queues"}[targetType]
	if table == "" {
		return nil, nil
	}
	return store.Column[string](tx, `SELECT engine FROM `+table+` WHERE project_no = ? AND name = ? ORDER BY engine`, projectNo, name)
}
