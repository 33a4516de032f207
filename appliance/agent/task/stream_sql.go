package task

import (
	"math"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// SelectStream returns how the server listens to the project's Celery events.
func SelectStream(tx store.Reader, projectNo int64) (StreamStatus, error) {
	s := StreamStatus{State: StreamOff}
	err := tx.QueryRow(`SELECT state, since, problem, unreadable, agent_no, heard_until, cause FROM event_streams WHERE project_no = ?`, projectNo).
		Scan(&s.State, &s.Since, &s.Problem, &s.Unreadable, &s.agentNo, &s.heardUntil, &s.cause)
	return s, store.NoRowIsZero(err)
}

// ensureStream returns the project's stream, which it creates with its reporter if there is none. No token has the reporter's hash.
func ensureStream(tx *store.Tx, projectNo int64) (StreamStatus, error) {
	s, err := SelectStream(tx, projectNo)
	if err != nil || s.agentNo != 0 {
		return s, err
	}
	res, err := tx.Exec(`INSERT INTO agents (id, project_no, name, token_hash, protocol_version, framework_adapter, engine_adapters,
scheduler_adapters, capabilities, state, host, revoked_at, created_at, updated_at, is_stream)
VALUES (?1, ?2, 'Celery events', 'none' || hex(randomblob(30)), '0', 'unknown', '[]', '[]', '{}', 'unknown', '{}', ?3, ?3, ?3, 1)`,
		uuid.New(), projectNo, tx.Now())
	if err != nil {
		return s, err
	}
	s.agentNo = res.LastInsertID()
	_, err = tx.Exec(`INSERT INTO event_streams (project_no, agent_no, state, since, cause, problem) VALUES (?, ?, 'off', ?, '', '')`,
		projectNo, s.agentNo, tx.Now())
	return s, err
}

// EnsureStream creates the hidden agent that stands for the server, if the project has none yet.
func EnsureStream(tx *store.Tx, projectNo int64) error {
	_, err := ensureStream(tx, projectNo)
	return err
}

func setStreamListening(tx *store.Tx, projectNo int64, since time.Time) (agentNo int64, err error) {
	s, err := ensureStream(tx, projectNo)
	if err == nil && s.State == StreamListening { // the end of the last subscription could not be stored
		s.cause = "the server could not store them"
		err = setStreamInterrupted(tx, projectNo, time.Time{}, s.cause)
	}
	if err == nil && !s.heardUntil.IsZero() {
		_, err = tx.Exec(`REPLACE INTO event_stream_gaps (project_no, until, since, cause) VALUES (?1, ?2, min(?3, ?2), ?4)`,
			projectNo, since, s.heardUntil, s.cause)
	}
	if err != nil {
		return 0, err
	}
	_, err = tx.Exec(`UPDATE event_streams SET state = 'listening', since = ?2, heard_until = ?2, cause = '', problem = '', unreadable = 0
WHERE project_no = ?1`, projectNo, since)
	return s.agentNo, err
}

// setStreamProgress may wait in memory while no event comes. The gap after a crash then begins earlier than it had to.
func setStreamProgress(tx *store.Tx, projectNo int64, heardUntil time.Time) error {
	type progress struct{ projectNo int64 }
	return tx.ExecLazily(progress{projectNo}, `UPDATE event_streams SET heard_until = ? WHERE project_no = ?`, heardUntil, projectNo)
}

func setStreamProblem(tx *store.Tx, projectNo int64, problem string, skipped int64) error {
	_, err := tx.Exec(`UPDATE event_streams SET problem = ?, unreadable = ? WHERE project_no = ?`, problem, skipped, projectNo)
	return err
}

// A worker that was offline before the gap stays so until it is heard again.
const sqlStreamWorkersUnheard = `UPDATE workers SET state = 'unknown', offline_since = coalesce(offline_since, last_heartbeat),
offline_reason = 'not_listening', updated_at = ?2 WHERE project_no = ?1 AND by_stream AND state = 'online'`

func setStreamInterrupted(tx *store.Tx, projectNo int64, heardUntil time.Time, problem string) error {
	if _, err := ensureStream(tx, projectNo); err != nil {
		return err
	}
	_, err := tx.Exec(`UPDATE event_streams SET since = iif(state = 'interrupted', since, ?2), heard_until = coalesce(?3, heard_until),
cause = iif(state = 'listening', ?4, cause), problem = ?4, state = 'interrupted' WHERE project_no = ?1`, projectNo, tx.Now(), heardUntil, problem)
	if err == nil {
		_, err = tx.Exec(sqlStreamWorkersUnheard, projectNo, tx.Now())
	}
	return err
}

// RestartStream records, at the server's start, that it has not been listening. The wait for an alert begins again.
func RestartStream(tx *store.Tx, projectNo int64) error {
	if err := setStreamInterrupted(tx, projectNo, time.Time{}, ServerStopped); err != nil {
		return err
	}
	_, err := tx.Exec(`UPDATE event_streams SET since = ? WHERE project_no = ?`, tx.Now(), projectNo)
	return err
}

// ServerStopped is a cause of a gap.
const ServerStopped = "the server was not running"

// TurnStreamOff records that the server is not meant to listen. The workers are judged by when they were last seen again.
func TurnStreamOff(tx *store.Tx, projectNo int64) error {
	_, err := tx.Exec(`UPDATE event_streams SET state = 'off', since = ?2, cause = 'they were turned off', problem = ''
WHERE project_no = ?1 AND state <> 'off'`, projectNo, tx.Now())
	if err != nil {
		return err
	}
	_, err = tx.Exec(`UPDATE workers SET by_stream = 0, offline_reason = nullif(offline_reason, 'not_listening'), events_off_since = NULL,
name_shared_since = NULL WHERE project_no = ? AND (by_stream OR events_off_since IS NOT NULL OR name_shared_since IS NOT NULL)`, projectNo)
	return err
}

// sqlGaps has the open gap too, which ends at ?2. Turning the events off opens one only for the tasks that were under way.
const sqlGaps = `WITH gaps AS (SELECT since, until, cause, 0 AS is_open, 0 AS is_off FROM event_stream_gaps WHERE project_no = ?1
UNION ALL SELECT heard_until, ?2, cause, 1, state = 'off' FROM event_streams
WHERE project_no = ?1 AND state <> 'listening' AND heard_until IS NOT NULL) `

func scanGap(row *store.Row) (g Gap, err error) {
	err = row.Scan(&g.Since, &g.Until, &g.Cause)
	return g, err
}

// SelectGaps returns the gaps that overlap a period. Zero times do not bound it.
func SelectGaps(tx store.Reader, projectNo int64, from, to time.Time) (gaps Gaps, err error) {
	const within = ` FROM gaps WHERE NOT is_off AND until > ?3 AND since < ?4`
	args := []any{projectNo, tx.Now(), int64(0), int64(math.MaxInt64)}
	if !from.IsZero() {
		args[2] = from
	}
	if !to.IsZero() {
		args[3] = to
	}
	var micros int64
	err = tx.QueryRow(sqlGaps+`SELECT count(*), coalesce(sum(max(min(until, ?4) - max(since, ?3), 0)), 0)`+within, args...).
		Scan(&gaps.Count, &micros)
	if err != nil || gaps.Count == 0 {
		return gaps, err
	}
	gaps.Duration = time.Duration(micros) * time.Microsecond
	gaps.Latest, err = store.All(tx, scanGap, sqlGaps+`SELECT since, iif(is_open, NULL, until), cause`+within+` ORDER BY until DESC LIMIT ?5`,
		append(args, listedGaps)...)
	return gaps, err
}

// gapAfter returns the first gap that had not ended at the time; nil if there is none.
func gapAfter(tx store.Reader, projectNo int64, at time.Time) (*Gap, error) {
	gap, err := scanGap(tx.QueryRow(sqlGaps+`SELECT since, iif(is_open, NULL, until), cause FROM gaps WHERE until > ?3 OR is_open
ORDER BY until LIMIT 1`, projectNo, tx.Now(), at))
	if err != nil {
		return nil, store.NoRowIsZero(err)
	}
	return &gap, nil
}

// pruneGaps removes at most limit gaps that ended before the cutoff.
func pruneGaps(tx *store.Tx, cutoff time.Time, limit int) (int, error) {
	res, err := tx.Exec(`DELETE FROM event_stream_gaps WHERE (project_no, until, since) IN
(SELECT g.project_no, g.until, g.since FROM event_streams s CROSS JOIN event_stream_gaps g USING (project_no) WHERE g.until < ? LIMIT ?)`,
		cutoff, limit)
	return int(res.RowsAffected()), err
}

// eachWaitingTask visits the waiting ones among the newest tasks whose number is above after. It returns the highest number.
func eachWaitingTask(tx store.Reader, projectNo, after int64, visit func(t waitingTask, history []byte)) (last int64, err error) {
	if err := tx.QueryRow(`SELECT coalesce(max(task_no), 0) FROM tasks`).Scan(&last); err != nil {
		return after, err
	}
	return last, eachWaitingAmong(tx, visit, `task_no > ? AND project_no = ?`, max(after, last-waitingWindow), projectNo)
}

// eachStillWaiting visits the waiting ones among the tasks with these numbers.
func eachStillWaiting(tx store.Reader, numbers []int64, visit func(t waitingTask, history []byte)) error {
	list, err := store.JSONText(numbers)
	if err != nil {
		return err
	}
	return eachWaitingAmong(tx, visit, `task_no IN (SELECT value FROM json_each(?))`, list)
}

// eachWaitingWithID visits the waiting ones among the project's tasks with these ids.
func eachWaitingWithID(tx store.Reader, projectNo int64, taskIDs []string, visit func(t waitingTask, history []byte)) error {
	list, err := store.JSONText(taskIDs)
	if err != nil {
		return err
	}
	return eachWaitingAmong(tx, visit, `task_no IN (SELECT n.task_no FROM json_each(?) j
CROSS JOIN tasks n ON n.project_no = ? AND n.engine = 'celery' AND n.task_id = j.value)`, list, projectNo)
}

func eachWaitingAmong(tx store.Reader, visit func(t waitingTask, history []byte), among string, args ...any) error {
	return store.Each(tx, func(row *store.Row) error {
		var t waitingTask
		var history []byte
		err := row.Scan(&t.no, &t.taskID, &t.queue, &t.isReceived, &t.hasStarted, &t.updatedAt, &t.dueAt, &history)
		visit(t, history)
		return err
	}, `SELECT task_no, task_id, coalesce(queue, ''), state <> 'pending', started_at IS NOT NULL, updated_at,
max(updated_at, coalesce(eta, 0)), history FROM tasks NOT INDEXED
WHERE `+among+` AND engine = 'celery' AND state IN ('pending', 'received', 'retry')`, args...)
}

// eachSentTask visits those of the newest tasks that are pending, or were sent since the time.
func eachSentTask(tx store.Reader, projectNo int64, since time.Time, visit func(sentTask)) error {
	return store.Each(tx, func(row *store.Row) error {
		var t sentTask
		err := row.Scan(&t.queue, &t.isPending, &t.sentAt, &t.updatedAt, &t.history)
		visit(t)
		return err
	}, `SELECT queue, state = 'pending', created_at, updated_at, history FROM tasks NOT INDEXED
WHERE task_no > (SELECT max(task_no) FROM tasks) - ? AND project_no = ? AND engine = 'celery' AND queue IS NOT NULL
AND (state = 'pending' OR created_at >= ?)`, waitingWindow, projectNo, since)
}

// selectUnreceived returns some of the newest tasks that were sent to the queues until the time, and that no worker has announced.
func selectUnreceived(tx store.Reader, projectNo int64, queues []string, until time.Time) ([]ReservedTask, error) {
	names, err := store.JSONText(queues)
	if err != nil {
		return nil, err
	}
	return store.All(tx, func(row *store.Row) (t ReservedTask, err error) {
		err = row.Scan(&t.TaskID, &t.Name, &t.Queue)
		return t, err
	}, `SELECT task_id, name, queue FROM tasks NOT INDEXED WHERE task_no > (SELECT max(task_no) FROM tasks) - ? AND project_no = ?
AND engine = 'celery' AND state = 'pending' AND created_at <= ? AND queue IN (SELECT value FROM json_each(?)) ORDER BY task_no LIMIT 10`,
		waitingWindow, projectNo, until, names)
}

// selectFirstHeard returns zero for a task that is not known.
func selectFirstHeard(tx store.Reader, projectNo int64, taskID string) (at time.Time, err error) {
	err = tx.QueryRow(`SELECT created_at FROM tasks WHERE project_no = ? AND engine = 'celery' AND task_id = ?`, projectNo, taskID).Scan(&at)
	return at, store.NoRowIsZero(err)
}

// endUnheard changes nothing if there has been news of the task. With ask, LossWatch looks for its result.
// With isCounted, it needs attention. Without a gap in which it could have run unheard, that is a loss of the broker.
func endUnheard(tx *store.Tx, t waitingTask, ask, isCounted bool) (changed bool, err error) {
	res, err := tx.Exec(`UPDATE tasks SET state = 'unknown', updated_at = ?1, lost_run = started_at, missing_at = iif(?4, ?1, NULL),
lost_at = iif(?5, ?1, NULL), lost_reason = iif(?5, 'in_gap', NULL), probed_at = NULL, broker_loss = iif(?6, ?1, NULL)
WHERE task_no = ?2 AND updated_at = ?3`,
		tx.Now(), t.no, t.updatedAt, ask, isCounted, isCounted && !t.beforeGap)
	return res.RowsAffected() > 0, err
}

// selectUnstarted reports whether the task may not have run. It has vanished if no gap, purge or worker without events explains that.
func selectUnstarted(tx store.Reader, taskNo int64) (isUnstarted, hasVanished bool, err error) {
	err = tx.QueryRow(`SELECT count(*), count(*) FILTER (WHERE t.broker_loss = t.lost_at) FROM tasks t WHERE t.task_no = ? AND `+sqlUnstarted,
		taskNo).Scan(&isUnstarted, &hasVanished)
	return isUnstarted, hasVanished, err
}

// Only the project's newest commands can concern waiting tasks.
const sqlPurges = `(SELECT action, status, payload, completed_at FROM commands WHERE project_no = ? ORDER BY command_no DESC LIMIT 10000)
WHERE action = 'purge_queue' AND status = 'completed'`

// selectPurges returns, by queue, when a command last purged it; "" stands for any queue.
func selectPurges(tx store.Reader, projectNo int64) (map[string]time.Time, error) {
	purges := map[string]time.Time{}
	return purges, store.Each(tx, func(row *store.Row) error {
		var queue string
		var at time.Time
		err := row.Scan(&queue, &at)
		purges[queue] = later(purges[queue], at)
		purges[""] = later(purges[""], at)
		return err
	}, `SELECT coalesce(payload ->> 'queue', ''), max(completed_at) FROM `+sqlPurges+` GROUP BY 1`, projectNo)
}

// selectPurgeOf returns when a command purged the queue in which the task was waiting until it became Unknown; zero if none did.
func selectPurgeOf(tx store.Reader, projectNo int64, t *Task) (at time.Time, err error) {
	if t.State != Unknown || t.Queue == nil || t.StartedAt != nil || t.ReceivedAt != nil {
		return at, nil
	}
	err = tx.QueryRow(`SELECT min(completed_at) FROM `+sqlPurges+` AND payload ->> 'queue' = ? AND completed_at BETWEEN ? AND ?`,
		projectNo, *t.Queue, t.CreatedAt, t.UpdatedAt).Scan(&at)
	return at, err
}

func setBrokerLoss(tx *store.Tx, taskNo int64, loss time.Time) error {
	_, err := tx.Exec(`UPDATE tasks SET broker_loss = ? WHERE task_no = ?`, loss, taskNo)
	return err
}

// BrokerLosses lists the gaps after which more tasks were gone than the workers had started, each by its end and the latest first.
// Like UnretriedLost, it looks at the tasks that became Unknown since the time, still are, and have not been retried.
func BrokerLosses(tx store.Reader, projectNo int64, since time.Time) ([]time.Time, error) {
	return store.All(tx, func(row *store.Row) (loss time.Time, err error) {
		err = row.Scan(&loss)
		return loss, err
	}, `SELECT DISTINCT t.broker_loss FROM tasks t `+sqlJudgedSince+sqlUnstarted+`
AND t.broker_loss IS NOT NULL AND NOT `+sqlTakenUp+` ORDER BY 1 DESC`, projectNo, since)
}
