package task

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// SQLLost holds when the task t is lost.
const SQLLost = `(t.lost_at IS NOT NULL AND t.state = 'started' AND t.lost_run IS t.started_at)`

const (
	// sqlRunning is when and why the task t was lost, and whether it is started on a worker that is offline.
	sqlRunning = `iif(` + SQLLost + `, t.lost_at, NULL), iif(` + SQLLost + `, t.lost_reason, ''), CASE WHEN t.state = 'started' THEN
EXISTS (SELECT 1 FROM workers w WHERE w.project_no = t.project_no AND w.engine = t.engine AND w.name = t.worker_name AND w.state = 'offline')
ELSE 0 END`

	sqlLostTask = `t.engine, t.task_id, t.name, coalesce(t.queue, ''), coalesce(t.worker_name, ''), t.started_at`
	// The index has the worker's name, so the tasks that departed workers have left behind cost no read of a row.
	sqlStartedOn = `SELECT ` + sqlLostTask + `, t.task_no, t.updated_at, t.lost_run IS t.started_at, coalesce(t.missed_by, ''), t.lost_at,
coalesce(t.lost_reason, '') FROM tasks t INDEXED BY tasks_started WHERE t.state = 'started' AND t.started_at IS NOT NULL
AND t.worker_name IN (SELECT value FROM json_each(?)) AND t.project_no = ? AND t.engine = 'celery'`

	sqlLostSince = ` FROM tasks t INDEXED BY tasks_lost WHERE t.project_no = ? AND t.lost_at >= ? AND ` + SQLLost
)

// startedOn lists the started tasks of the workers.
func startedOn(tx store.Reader, projectNo int64, workers map[string]*snapshot) ([]startedTask, error) {
	names, _ := json.Marshal(slices.Collect(maps.Keys(workers))) // strings cannot fail
	return store.All(tx, func(row *store.Row) (t startedTask, err error) {
		var thisRun bool
		err = row.Scan(&t.Engine, &t.TaskID, &t.Name, &t.Queue, &t.Worker, &t.StartedAt, &t.no, &t.updatedAt, &thisRun, &t.mark.missedBy,
			&t.mark.lostAt, &t.mark.reason)
		if !thisRun {
			t.mark = lossMark{}
		}
		return t, err
	}, sqlStartedOn, string(names), projectNo)
}

// setLossMark stores the mark for the task's present start. A first miss is no change that anybody sees, so updated_at stays.
func setLossMark(tx *store.Tx, taskNo int64, m lossMark) error {
	_, err := tx.Exec(`UPDATE tasks SET lost_run = started_at, missed_by = nullif(?1, ''), lost_at = ?2, lost_reason = nullif(?3, ''),
updated_at = coalesce(?2, updated_at) WHERE task_no = ?4`, m.missedBy, m.lostAt, m.reason, taskNo)
	return err
}

// firstConnect is when the peer's process first connected; zero for a peer that does not identify its process.
func firstConnect(tx store.Reader, p agent.Peer) (at time.Time, err error) {
	err = tx.QueryRow(`SELECT created_at FROM agent_workers WHERE agent_no = ? AND worker_id = ? AND worker_id <> ''`, p.AgentNo, p.Worker).Scan(&at)
	return at, store.NoRowIsZero(err)
}

// LostSince lists the tasks that were lost since the time and still are, the latest first.
func LostSince(tx store.Reader, projectNo int64, since time.Time, limit int) ([]LostTask, error) {
	return store.All(tx, func(row *store.Row) (t LostTask, err error) {
		err = row.Scan(&t.Engine, &t.TaskID, &t.Name, &t.Queue, &t.Worker, &t.StartedAt, &t.LostAt)
		return t, err
	}, `SELECT `+sqlLostTask+`, t.lost_at`+sqlLostSince+` ORDER BY t.lost_at DESC LIMIT ?`, projectNo, since, limit)
}

// LostSummary sums up lost tasks.
type LostSummary struct {
	Tasks, Names, Workers int64
	Name, Worker          string // one of each
	First, Last           time.Time
}

// UnretriedLost sums up the tasks that were lost since the time, still are, and have not been retried.
func UnretriedLost(tx store.Reader, projectNo int64, since time.Time) (s LostSummary, err error) {
	err = tx.QueryRow(`SELECT count(*), count(DISTINCT t.name), count(DISTINCT t.worker_name), coalesce(min(t.name), ''),
coalesce(min(t.worker_name), ''), min(t.lost_at), max(t.lost_at)`+sqlLostSince+` AND NOT `+SQLRetried, projectNo, since).
		Scan(&s.Tasks, &s.Names, &s.Workers, &s.Name, &s.Worker, &s.First, &s.Last)
	return s, err
}
