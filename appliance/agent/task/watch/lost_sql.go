package watch

import (
	"encoding/json"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/task/packed"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

var sqlLossOf = map[string]string{task.Lost: task.SQLLost, task.Orphaned: task.SQLOrphaned, task.Unknown: task.SQLUnstarted, task.Received: task.SQLOverdue}

const (
	sqlOnlineSlot = ` FROM workers w CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no WHERE ` + task.SQLItsWorker + ` AND w.state = 'online'`

	sqlWatched = `SELECT t.task_no, t.project_no, t.engine, t.task_id, t.name, coalesce(t.queue, ''), coalesce(t.worker_name, ''), t.state,
t.started_at, t.updated_at, t.history, t.lost_run IS t.started_at, coalesce(t.missed_by, ''), coalesce(t.lost_reason, ''),
coalesce(t.ack_mode, iif(t.lost_at IS NULL, NULL, ` + task.SQLWorkerAck + `), 0), t.missing_at, t.probed_at, coalesce(t.backend_state, ''), t.lost_at,
iif(t.missing_at IS NULL, 0, EXISTS (SELECT 1` + sqlOnlineSlot + ` AND s.created_at < t.created_at)),
iif(t.engine = 'celery', 0, EXISTS (SELECT 1 FROM workers w WHERE ` + task.SQLItsWorker + ` AND w.offline_reason = 'shutdown')) FROM tasks t `

	// The index has the worker's name, so the tasks that departed workers have left behind cost no read of a row.
	sqlStartedOn = sqlWatched + `INDEXED BY tasks_started WHERE t.state = 'started' AND t.started_at IS NOT NULL
AND t.worker_name IN (SELECT value FROM json_each(?)) AND t.project_no = ? AND t.engine = 'celery'`

	// A worker that is known only from its events has no pid, and is silent during every long task.
	sqlDeparted = `w.offline_since > ?1
AND (w.state = 'offline' OR w.slot_no IS NULL AND w.pid IS NOT NULL 
AND coalesce(w.offline_reason, '') NOT IN ('not_listening', 'busy', 'unresponsive'))`
	sqlToFollow = sqlWatched + `INDEXED BY tasks_missing WHERE t.missing_at IS NOT NULL UNION ALL ` +
		sqlWatched + `INDEXED BY tasks_started WHERE t.state = 'started' AND t.started_at IS NOT NULL
AND t.worker_name IN (SELECT w.name FROM workers w WHERE ` + sqlDeparted + `) AND t.missing_at IS NULL AND NOT ` + task.SQLMissing + `
AND EXISTS (SELECT 1 FROM workers w JOIN projects p USING (project_no) WHERE ` + task.SQLItsWorker + ` AND p.is_active AND ` + sqlDeparted + `) UNION ALL ` +
		sqlWatched + `INDEXED BY tasks_started WHERE t.state = 'started' AND t.started_at IS NOT NULL AND t.worker_name IS NULL
AND t.engine = 'celery' AND t.missing_at IS NULL AND NOT ` + task.SQLMissing + ` AND (SELECT is_active FROM projects WHERE project_no = t.project_no)`

	sqlJudgedSince = `INDEXED BY tasks_lost WHERE t.project_no = ? AND t.lost_at >= ? AND `
)

func scanWatched(row *store.Row) (t MarkedTask, err error) {
	var thisRun bool
	var ack int
	m := &t.Mark
	err = row.Scan(&t.No, &t.projectNo, &t.Engine, &t.TaskID, &t.Name, &t.Queue, &t.Worker, &t.state, &t.StartedAt, &t.UpdatedAt, &t.history,
		&thisRun, &m.missedBy, &m.Reason, &ack, &m.missingAt, &m.probedAt, &m.backend, &m.LostAt, &t.workerIsBack, &t.workerHasExited)
	m.Ack, t.followed = ackMode(ack), !m.missingAt.IsZero()
	if !thisRun {
		t.Mark = Mark{}
	}
	return t, err
}

// StartedOn lists the started tasks of the workers.
func StartedOn(tx store.Reader, projectNo int64, workers []string) ([]MarkedTask, error) {
	names, _ := json.Marshal(workers) // strings cannot fail
	return store.All(tx, scanWatched, sqlStartedOn, string(names), projectNo)
}

// tasksToFollow lists the tasks that LossWatch follows, the other started tasks of workers that have gone away, and those of no known worker.
func tasksToFollow(tx store.Reader) ([]MarkedTask, error) {
	return store.All(tx, scanWatched, sqlToFollow, tx.Now().Add(-followMissingFor))
}

// SetLossMark stores the mark for the task's present start. updated_at stays, because it bounds the time of that start.
func SetLossMark(tx *store.Tx, taskNo int64, m Mark) error {
	return tx.Do(`UPDATE tasks AS t SET lost_run = started_at, missed_by = nullif(?1, ''), lost_reason = nullif(?2, ''), missing_at = ?3,
ack_mode = coalesce(nullif(?4, 0), iif(?3 IS NULL, NULL, `+task.SQLWorkerAck+`)), probed_at = ?5, backend_state = nullif(?6, ''), lost_at = ?7,
broker_loss = iif(lost_run IS started_at, broker_loss, NULL) WHERE task_no = ?8`, m.missedBy, m.Reason, m.missingAt, int(m.Ack), m.probedAt, m.backend, m.LostAt, taskNo)
}

// NoteUnacknowledged takes the ids of the Celery tasks whose messages the broker still holds. It will deliver a missing one again,
// which reveals an acks_late that no list of the dead worker had shown, or a solo pool, which acknowledges only after the task.
func NoteUnacknowledged(tx *store.Tx, projectNo int64, taskIDs []string) error {
	if len(taskIDs) == 0 {
		return nil
	}
	ids, _ := json.Marshal(taskIDs) // strings cannot fail
	return tx.Do(`UPDATE tasks INDEXED BY tasks_missing SET ack_mode = ?3 WHERE missing_at IS NOT NULL AND project_no = ?1
AND engine = 'celery' AND ack_mode IS NOT ?3 AND task_id IN (SELECT value FROM json_each(?2))`, projectNo, string(ids), int(ackLate))
}

func setWorkerOfTask(tx *store.Tx, taskNo int64, worker string) error {
	return tx.Do(`UPDATE tasks SET worker_name = ? WHERE task_no = ?`, worker, taskNo)
}

func endWithoutResult(tx *store.Tx, taskNo int64) error {
	return tx.Do(`UPDATE tasks SET state = 'unknown', updated_at = ? WHERE task_no = ?`, tx.Now(), taskNo)
}

// namesWithoutResult returns the names of the latest tasks that ended without a result.
func namesWithoutResult(tx store.Reader, projectNo int64) (map[string]bool, error) {
	names := map[string]bool{}
	return names, store.Each(tx, func(row *store.Row) error {
		var name string
		err := row.Scan(&name)
		names[name] = true
		return err
	}, `SELECT DISTINCT name FROM (SELECT name, state FROM tasks INDEXED BY tasks_lost WHERE project_no = ? AND lost_at IS NOT NULL
AND coalesce(lost_reason, '') NOT IN ('in_gap', 'cut_off_in_gap') ORDER BY lost_at DESC LIMIT ?) WHERE state = 'unknown'`, projectNo, task.FewRows)
}

// selectProcesses returns all connections, by the hash under which histories know them.
func selectProcesses(tx store.Reader) (map[uint32]process, error) {
	all := map[uint32]process{}
	return all, store.Each(tx, func(row *store.Row) error {
		var p process
		var peer agent.Peer
		var end string
		err := row.Scan(&peer.AgentNo, &peer.Worker, &p.pid, &p.startedAt, &p.connected, &end, &p.endedAt, &p.worker)
		p.hash, p.end = history.ProcessOf(peer), agent.EndReason(end)
		all[p.hash] = p
		return err
	}, `SELECT agent_no, worker_id, coalesce(pid, 0), started_at, state = 'online', coalesce(end_reason, ''), updated_at,
(SELECT iif(count(*) = 1, min(name), '') FROM workers WHERE slot_no = agent_worker_no AND engine = 'celery') FROM agent_workers WHERE worker_id <> ''`)
}

// agentOf is the agent of the worker that now has the name of the task's, or else the one that last reported the task.
func agentOf(tx store.Reader, t *MarkedTask) (agentNo int64, err error) {
	err = tx.QueryRow(`SELECT coalesce((SELECT s.agent_no`+sqlOnlineSlot+`), 0) FROM tasks t WHERE t.task_no = ?`, t.No).Scan(&agentNo)
	if err != nil || agentNo != 0 {
		return agentNo, err
	}
	last, err := task.LastReporter(tx, t.No, false)
	if packed.IsDamaged(err) { // as if those events had expired
		err = nil
	}
	return last.AgentNo, err
}

// firstConnect is when the peer's process first connected; zero for a peer that does not identify its process.
func firstConnect(tx store.Reader, p agent.Peer) (at time.Time, err error) {
	err = tx.QueryRow(`SELECT created_at FROM agent_workers WHERE agent_no = ? AND worker_id = ? AND worker_id <> ''`, p.AgentNo, p.Worker).Scan(&at)
	return at, store.NoRowIsZero(err)
}

// SelectMissing returns a task that is missing, with the evidence; NotFound for any other.
func SelectMissing(tx store.Reader, projectNo int64, engine, taskID string) (LostTask, error) {
	t, err := scanWatched(tx.QueryRow(sqlWatched+`WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ? AND `+task.SQLMissing, projectNo, engine, taskID))
	if err != nil {
		return LostTask{}, err
	}
	lost, err := withEvidence(tx, []MarkedTask{t})
	if err != nil {
		return LostTask{}, err
	}
	return lost[0], nil
}

// LostSince lists the tasks that were lost or orphaned since the time and still are, the latest first.
func LostSince(tx store.Reader, projectNo int64, since time.Time, limit int) ([]LostTask, error) {
	tasks, err := store.All(tx, scanWatched, sqlWatched+sqlJudgedSince+task.SQLJudged+` ORDER BY t.lost_at DESC LIMIT ?`, projectNo, since, limit)
	if err != nil {
		return nil, err
	}
	return withEvidence(tx, tasks)
}

// LostSummary sums up lost tasks.
type LostSummary struct {
	Tasks, Names, Workers int64
	Name, Worker          string // one of each
	First, Last           time.Time
	BeforeRestore         int // of Tasks: see Unknown
}

// UnretriedLost sums up the tasks that became Lost, Orphaned or Unknown since the time, still are, and have not been retried.
// Unknown ones count only if they have left their queue for no known reason. With Received, it sums up the overdue tasks.
func UnretriedLost(tx store.Reader, projectNo int64, state string, since time.Time) (LostSummary, error) {
	return sumUnretried(tx, projectNo, sqlLossOf[state], since)
}

// UnretriedCutOff is UnretriedLost for the tasks whose worker has gone, and which may have finished in a gap before that.
func UnretriedCutOff(tx store.Reader, projectNo int64, since time.Time) (LostSummary, error) {
	return sumUnretried(tx, projectNo, task.SQLCutOff, since)
}

// AwaitingVerdict sums up the started tasks whose worker is offline or has been replaced, until they are lost or have ended. Its times are their starts.
func AwaitingVerdict(tx store.Reader, projectNo int64) (s LostSummary, err error) {
	err = tx.QueryRow(`SELECT count(*), count(DISTINCT t.name), count(DISTINCT t.worker_name), coalesce(min(t.name), ''),
coalesce(min(t.worker_name), '`+task.UnnamedWorker+`'), min(t.started_at), max(t.started_at) FROM tasks t INDEXED BY tasks_started
WHERE t.state = 'started' AND t.started_at IS NOT NULL AND (`+task.SQLMissing+` OR t.worker_name IN (SELECT name FROM workers INDEXED BY workers_recent
WHERE project_no = ?1 AND offline_since > ?2 AND state = 'offline'))
AND t.project_no = ?1 AND NOT (`+task.SQLJudged+`)
AND NOT (`+task.SQLMissing+` AND t.lost_reason IS 'not_active') AND NOT `+retry.SQLTakenUp, projectNo, tx.Now().Add(-followMissingFor)).
		Scan(&s.Tasks, &s.Names, &s.Workers, &s.Name, &s.Worker, &s.First, &s.Last)
	return s, err
}

func sumUnretried(tx store.Reader, projectNo int64, condition string, since time.Time) (s LostSummary, err error) {
	err = tx.QueryRow(`SELECT count(*), count(DISTINCT t.name), count(DISTINCT t.worker_name), coalesce(min(t.name), ''),
coalesce(min(t.worker_name), '`+task.UnnamedWorker+`'), min(t.lost_at), max(t.lost_at), coalesce(sum(`+retry.SQLBeforeRestore+`), 0)
FROM tasks t `+sqlJudgedSince+condition+` AND NOT `+retry.SQLTakenUp,
		projectNo, since).
		Scan(&s.Tasks, &s.Names, &s.Workers, &s.Name, &s.Worker, &s.First, &s.Last, &s.BeforeRestore)
	return s, err
}
