package task

import (
	"encoding/json"
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// Conditions on the task t.
const (
	SQLLost     = `(` + sqlJudged + ` AND t.lost_reason = 'worker_restarted')`
	sqlOrphaned = `(` + sqlJudged + ` AND t.lost_reason <> 'worker_restarted')`
	// SQLMissing holds when it is lost or orphaned, or about to be judged.
	SQLMissing = `(t.state = 'started' AND t.lost_run IS t.started_at AND coalesce(t.lost_at, t.missing_at) IS NOT NULL)`
	sqlJudged  = `t.lost_at IS NOT NULL AND t.state = 'started' AND t.lost_run IS t.started_at`
	// sqlUnstarted holds when it has left its queue for no known reason, and was never seen starting or has lost its next attempt.
	sqlUnstarted  = `(t.state = 'unknown' AND t.lost_reason = 'in_gap' AND ` + sqlLacksStart + `)`
	sqlLacksStart = `(t.started_at IS NULL OR t.broker_loss IS NOT NULL AND t.lost_run IS t.started_at)`
	// sqlCutOff holds when its worker has gone, and a gap in Celery's events hides whether it had finished.
	sqlCutOff = `(t.state = 'unknown' AND t.lost_reason = 'cut_off_in_gap' AND t.lost_run IS t.started_at)`
)

var (
	sqlMissingAs = map[string]string{Lost: SQLLost, Orphaned: sqlOrphaned, AllLost: `(` + sqlJudged + `)`}
	sqlLossOf    = map[string]string{Lost: SQLLost, Orphaned: sqlOrphaned, Unknown: sqlUnstarted, Received: sqlOverdue}
)

const (
	sqlItsWorker = `w.project_no = t.project_no AND w.engine = t.engine AND w.name = t.worker_name`
	// sqlRunning reads the fields of Running.
	sqlRunning = `iif(` + SQLLost + `, t.lost_at, NULL), iif(` + SQLLost + `, t.lost_reason, ''), ` + sqlOrphaned + `,
CASE WHEN t.state = 'started' THEN EXISTS (SELECT 1 FROM workers w WHERE ` + sqlItsWorker + ` AND w.state = 'offline') ELSE 0 END`

	sqlOnlineSlot = ` FROM workers w CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no WHERE ` + sqlItsWorker + ` AND w.state = 'online'`
	// A missing task that was never seen running has its worker's setting of acks_late.
	sqlWorkerAck = `(SELECT 2 FROM workers w WHERE ` + sqlItsWorker + ` AND iif(json_valid(w.metadata), w.metadata ->> 'task_acks_late', 0))`

	sqlWatched = `SELECT t.task_no, t.project_no, t.engine, t.task_id, t.name, coalesce(t.queue, ''), coalesce(t.worker_name, ''), t.state,
t.started_at, t.updated_at, t.history, t.lost_run IS t.started_at, coalesce(t.missed_by, ''), coalesce(t.lost_reason, ''),
coalesce(t.ack_mode, iif(t.lost_at IS NULL, NULL, ` + sqlWorkerAck + `), 0), t.missing_at, t.probed_at, coalesce(t.backend_state, ''), t.lost_at,
iif(t.missing_at IS NULL, 0, EXISTS (SELECT 1` + sqlOnlineSlot + ` AND s.created_at < t.created_at)),
iif(t.engine = 'celery', 0, EXISTS (SELECT 1 FROM workers w WHERE ` + sqlItsWorker + ` AND w.offline_reason = 'shutdown')) FROM tasks t `

	// The index has the worker's name, so the tasks that departed workers have left behind cost no read of a row.
	sqlStartedOn = sqlWatched + `INDEXED BY tasks_started WHERE t.state = 'started' AND t.started_at IS NOT NULL
AND t.worker_name IN (SELECT value FROM json_each(?)) AND t.project_no = ? AND t.engine = 'celery'`

	// A worker that is known only from its events has no pid, and is silent during every long task.
	sqlDeparted = `w.offline_since > ?1
AND (w.state = 'offline' OR w.slot_no IS NULL AND w.pid IS NOT NULL 
AND coalesce(w.offline_reason, '') NOT IN ('not_listening', 'busy', 'unresponsive'))`
	sqlToFollow = sqlWatched + `INDEXED BY tasks_missing WHERE t.missing_at IS NOT NULL UNION ALL ` +
		sqlWatched + `INDEXED BY tasks_started WHERE t.state = 'started' AND t.started_at IS NOT NULL
AND t.worker_name IN (SELECT w.name FROM workers w WHERE ` + sqlDeparted + `) AND t.missing_at IS NULL AND NOT ` + SQLMissing + `
AND EXISTS (SELECT 1 FROM workers w JOIN projects p USING (project_no) WHERE ` + sqlItsWorker + ` AND p.is_active AND ` + sqlDeparted + `)`

	sqlJudgedSince = `INDEXED BY tasks_lost WHERE t.project_no = ? AND t.lost_at >= ? AND `
)

func scanWatched(row *store.Row) (t watchedTask, err error) {
	var thisRun bool
	var ack int
	m := &t.mark
	err = row.Scan(&t.no, &t.projectNo, &t.Engine, &t.TaskID, &t.Name, &t.Queue, &t.Worker, &t.state, &t.StartedAt, &t.updatedAt, &t.history,
		&thisRun, &m.missedBy, &m.reason, &ack, &m.missingAt, &m.probedAt, &m.backend, &m.lostAt, &t.workerIsBack, &t.workerHasExited)
	m.ack, t.followed = ackMode(ack), !m.missingAt.IsZero()
	if !thisRun {
		t.mark = lossMark{}
	}
	return t, err
}

// startedOn lists the started tasks of the workers.
func startedOn(tx store.Reader, projectNo int64, workers []string) ([]watchedTask, error) {
	names, _ := json.Marshal(workers) // strings cannot fail
	return store.All(tx, scanWatched, sqlStartedOn, string(names), projectNo)
}

// tasksToFollow lists the tasks that LossWatch follows, and the other started tasks of workers that have gone away.
func tasksToFollow(tx store.Reader) ([]watchedTask, error) {
	return store.All(tx, scanWatched, sqlToFollow, tx.Now().Add(-followMissingFor))
}

// setLossMark stores the mark for the task's present start. updated_at stays, because it bounds the time of that start.
func setLossMark(tx *store.Tx, taskNo int64, m lossMark) error {
	_, err := tx.Exec(`UPDATE tasks AS t SET lost_run = started_at, missed_by = nullif(?1, ''), lost_reason = nullif(?2, ''), missing_at = ?3,
ack_mode = coalesce(nullif(?4, 0), iif(?3 IS NULL, NULL, `+sqlWorkerAck+`)), probed_at = ?5, backend_state = nullif(?6, ''), lost_at = ?7,
broker_loss = iif(lost_run IS started_at, broker_loss, NULL) WHERE task_no = ?8`, m.missedBy, m.reason, m.missingAt, int(m.ack), m.probedAt, m.backend, m.lostAt, taskNo)
	return err
}

// NoteUnacknowledged takes the ids of the Celery tasks whose messages the broker still holds. It will deliver a missing one again,
// which reveals an acks_late that no list of the dead worker had shown, or a solo pool, which acknowledges only after the task.
func NoteUnacknowledged(tx *store.Tx, projectNo int64, taskIDs []string) error {
	if len(taskIDs) == 0 {
		return nil
	}
	ids, _ := json.Marshal(taskIDs) // strings cannot fail
	_, err := tx.Exec(`UPDATE tasks INDEXED BY tasks_missing SET ack_mode = ?3 WHERE missing_at IS NOT NULL AND project_no = ?1
AND engine = 'celery' AND ack_mode IS NOT ?3 AND task_id IN (SELECT value FROM json_each(?2))`, projectNo, string(ids), int(ackLate))
	return err
}

func endWithoutResult(tx *store.Tx, taskNo int64) error {
	_, err := tx.Exec(`UPDATE tasks SET state = 'unknown', updated_at = ? WHERE task_no = ?`, tx.Now(), taskNo)
	return err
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
AND coalesce(lost_reason, '') NOT IN ('in_gap', 'cut_off_in_gap') ORDER BY lost_at DESC LIMIT ?) WHERE state = 'unknown'`, projectNo, fewRows)
}

// selectProcesses returns all connections, by the hash under which histories know them.
func selectProcesses(tx store.Reader) (map[uint32]process, error) {
	all := map[uint32]process{}
	return all, store.Each(tx, func(row *store.Row) error {
		var p process
		var peer agent.Peer
		var end string
		err := row.Scan(&peer.AgentNo, &peer.Worker, &p.pid, &p.startedAt, &p.connected, &end)
		p.hash, p.end = processOf(peer), agent.EndReason(end)
		all[p.hash] = p
		return err
	}, `SELECT agent_no, worker_id, coalesce(pid, 0), started_at, state = 'online', coalesce(end_reason, '') FROM agent_workers
WHERE worker_id <> ''`)
}

// agentOf is the agent of the worker that now has the name of the task's, or else the one that last reported the task.
func agentOf(tx store.Reader, t *watchedTask) (agentNo int64, err error) {
	err = tx.QueryRow(`SELECT coalesce((SELECT s.agent_no`+sqlOnlineSlot+`), 0) FROM tasks t WHERE t.task_no = ?`, t.no).Scan(&agentNo)
	if err != nil || agentNo != 0 {
		return agentNo, err
	}
	last, err := LastReporter(tx, t.no, false)
	if isDamaged(err) { // as if those events had expired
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
	t, err := scanWatched(tx.QueryRow(sqlWatched+`WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ? AND `+SQLMissing, projectNo, engine, taskID))
	if err != nil {
		return LostTask{}, err
	}
	lost, err := withEvidence(tx, []watchedTask{t})
	if err != nil {
		return LostTask{}, err
	}
	return lost[0], nil
}

// LostSince lists the tasks that were lost or orphaned since the time and still are, the latest first.
func LostSince(tx store.Reader, projectNo int64, since time.Time, limit int) ([]LostTask, error) {
	tasks, err := store.All(tx, scanWatched, sqlWatched+sqlJudgedSince+sqlJudged+` ORDER BY t.lost_at DESC LIMIT ?`, projectNo, since, limit)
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
	BeforeRestore         int // of Tasks: see RetryUnknown
}

// UnretriedLost sums up the tasks that became Lost, Orphaned or Unknown since the time, still are, and have not been retried.
// Unknown ones count only if they have left their queue for no known reason. With Received, it sums up the overdue tasks.
func UnretriedLost(tx store.Reader, projectNo int64, state string, since time.Time) (LostSummary, error) {
	return sumUnretried(tx, projectNo, sqlLossOf[state], since)
}

// UnretriedCutOff is UnretriedLost for the tasks whose worker has gone, and which may have finished in a gap before that.
func UnretriedCutOff(tx store.Reader, projectNo int64, since time.Time) (LostSummary, error) {
	return sumUnretried(tx, projectNo, sqlCutOff, since)
}

// AwaitingVerdict sums up the started tasks whose worker is offline or has been replaced, until they are lost or have ended. Its times are their starts.
func AwaitingVerdict(tx store.Reader, projectNo int64) (s LostSummary, err error) {
	err = tx.QueryRow(`SELECT count(*), count(DISTINCT t.name), count(DISTINCT t.worker_name), coalesce(min(t.name), ''),
coalesce(min(t.worker_name), ''), min(t.started_at), max(t.started_at) FROM tasks t INDEXED BY tasks_started
WHERE t.state = 'started' AND t.started_at IS NOT NULL AND (`+SQLMissing+` OR t.worker_name IN (SELECT name FROM workers INDEXED BY workers_recent
WHERE project_no = ?1 AND offline_since > ?2 AND state = 'offline'))
AND t.project_no = ?1 AND NOT (`+sqlJudged+`)
AND NOT (`+SQLMissing+` AND t.lost_reason IS 'not_active') AND NOT `+sqlTakenUp, projectNo, tx.Now().Add(-followMissingFor)).
		Scan(&s.Tasks, &s.Names, &s.Workers, &s.Name, &s.Worker, &s.First, &s.Last)
	return s, err
}

func sumUnretried(tx store.Reader, projectNo int64, condition string, since time.Time) (s LostSummary, err error) {
	err = tx.QueryRow(`SELECT count(*), count(DISTINCT t.name), count(DISTINCT t.worker_name), coalesce(min(t.name), ''),
coalesce(min(t.worker_name), ''), min(t.lost_at), max(t.lost_at), coalesce(sum(`+sqlBeforeRestore+`), 0)
FROM tasks t `+sqlJudgedSince+condition+` AND NOT `+sqlTakenUp,
		projectNo, since).
		Scan(&s.Tasks, &s.Names, &s.Workers, &s.Name, &s.Worker, &s.First, &s.Last, &s.BeforeRestore)
	return s, err
}
