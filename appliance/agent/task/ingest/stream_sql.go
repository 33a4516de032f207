package ingest

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

func setStreamListening(tx *store.Tx, projectNo int64, since time.Time) (agentNo int64, err error) {
	s, err := task.EnsureStream(tx, projectNo)
	if err == nil && s.State == task.StreamListening { // the end of the last subscription could not be stored
		s.Cause = "the server could not store them"
		err = task.SetStreamInterrupted(tx, projectNo, time.Time{}, s.Cause)
	}
	if err == nil && !s.HeardUntil.IsZero() {
		_, err = tx.Exec(`REPLACE INTO event_stream_gaps (project_no, until, since, cause) VALUES (?1, ?2, min(?3, ?2), ?4)`,
			projectNo, since, s.HeardUntil, s.Cause)
	}
	if err != nil {
		return 0, err
	}
	_, err = tx.Exec(`UPDATE event_streams SET state = 'listening', since = ?2, heard_until = ?2, cause = '', problem = '', unreadable = 0
WHERE project_no = ?1`, projectNo, since)
	return s.AgentNo, err
}

// setStreamProgress may wait in memory while no event comes. The gap after a crash then begins earlier than it had to.
func setStreamProgress(tx *store.Tx, projectNo int64, heardUntil time.Time) error {
	type progress struct{ projectNo int64 }
	return tx.ExecLazily(progress{projectNo}, `UPDATE event_streams SET heard_until = ? WHERE project_no = ?`, heardUntil, projectNo)
}

func setStreamProblem(tx *store.Tx, projectNo int64, problem string, skipped int64) error {
	return tx.Do(`UPDATE event_streams SET problem = ?, unreadable = ? WHERE project_no = ?`, problem, skipped, projectNo)
}

// setCountingSince keeps an earlier time.
func setCountingSince(tx *store.Tx, projectNo int64, since time.Time) error {
	return tx.Do(`UPDATE event_streams SET counting_since = ? WHERE project_no = ? AND counting_since IS NULL`, since, projectNo)
}
