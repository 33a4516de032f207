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
		Scan(&s.State, &s.Since, &s.Problem, &s.Unreadable, &s.AgentNo, &s.HeardUntil, &s.Cause)
	return s, store.NoRowIsZero(err)
}

// EnsureStream returns the project's stream, which it creates with its hidden agent if there is none. No token has that agent's hash.
func EnsureStream(tx *store.Tx, projectNo int64) (StreamStatus, error) {
	s, err := SelectStream(tx, projectNo)
	if err != nil || s.AgentNo != 0 {
		return s, err
	}
	res, err := tx.Exec(`INSERT INTO agents (id, project_no, name, token_hash, protocol_version, framework_adapter, engine_adapters,
scheduler_adapters, capabilities, state, host, revoked_at, created_at, updated_at, is_stream)
VALUES (?1, ?2, 'Celery events', 'none' || hex(randomblob(30)), '0', 'unknown', '[]', '[]', '{}', 'unknown', '{}', ?3, ?3, ?3, 1)`,
		uuid.New(), projectNo, tx.Now())
	if err != nil {
		return s, err
	}
	s.AgentNo = res.LastInsertID()
	err = tx.Do(`INSERT INTO event_streams (project_no, agent_no, state, since, cause, problem) VALUES (?, ?, 'off', ?, '', '')`,
		projectNo, s.AgentNo, tx.Now())
	return s, err
}

// A worker that was offline before the gap stays so until it is heard again.
const sqlStreamWorkersUnheard = `UPDATE workers SET offline_since = coalesce(offline_since, last_heartbeat), updated_at = ?2,
state = iif(offline_reason IS 'unresponsive', 'offline', 'unknown'),
offline_reason = iif(offline_reason IS 'unresponsive', 'missed_heartbeats', 'not_listening')
WHERE project_no = ?1 AND (by_stream AND state = 'online' OR offline_reason IN ('busy', 'unresponsive'))`

// SetStreamInterrupted opens a gap, which begins at heardUntil or, if that is zero, at the stored time.
func SetStreamInterrupted(tx *store.Tx, projectNo int64, heardUntil time.Time, problem string) error {
	if _, err := EnsureStream(tx, projectNo); err != nil {
		return err
	}
	err := tx.Do(`UPDATE event_streams SET since = iif(state = 'interrupted', since, ?2), heard_until = coalesce(?3, heard_until),
cause = iif(state = 'listening', ?4, cause), problem = ?4, state = 'interrupted' WHERE project_no = ?1`, projectNo, tx.Now(), heardUntil, problem)
	if err == nil {
		err = tx.Do(sqlStreamWorkersUnheard, projectNo, tx.Now())
	}
	return err
}

// RestartStream records, at the server's start, that it has not been listening. The wait for an alert begins again.
func RestartStream(tx *store.Tx, projectNo int64) error {
	if err := SetStreamInterrupted(tx, projectNo, time.Time{}, ServerStopped); err != nil {
		return err
	}
	return tx.Do(`UPDATE event_streams SET since = ? WHERE project_no = ?`, tx.Now(), projectNo)
}

// ServerStopped is a cause of a gap.
const ServerStopped = "the server was not running"

// TurnStreamOff records that the server is not meant to listen. The workers are judged by when they were last seen again.
func TurnStreamOff(tx *store.Tx, projectNo int64) error {
	err := tx.Do(`UPDATE event_streams SET state = 'off', since = ?2, cause = 'they were turned off', problem = ''
WHERE project_no = ?1 AND state <> 'off'`, projectNo, tx.Now())
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE workers SET by_stream = 0, offline_reason = nullif(offline_reason, 'not_listening'), events_off_since = NULL,
name_shared_since = NULL, lists_queues = 0 WHERE project_no = ? AND (by_stream OR events_off_since IS NOT NULL OR name_shared_since IS NOT NULL)`, projectNo)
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

// GapAfter returns the first gap that had not ended at the time; nil if there is none.
func GapAfter(tx store.Reader, projectNo int64, at time.Time) (*Gap, error) {
	gap, err := scanGap(tx.QueryRow(sqlGaps+`SELECT since, iif(is_open, NULL, until), cause FROM gaps WHERE until > ?3 OR is_open
ORDER BY until LIMIT 1`, projectNo, tx.Now(), at))
	if err != nil {
		return nil, store.NoRowIsZero(err)
	}
	return &gap, nil
}
