package ingest

import "signalbox/store"

const sqlStoredEvents = `SELECT event_no, id, project_no, agent_no, engine, task_id, kind, occurred_at, payload FROM events `

// The limit bounds the work of one event; a task that is not named yet has seldom failed more than once.
const sqlFailuresOfTask = sqlStoredEvents + `WHERE task_no = ? AND kind = 'task.failed' ORDER BY event_no LIMIT 100`

func scanStoredEvent(row *store.Row) (e ingestEvent, err error) {
	err = row.Scan(&e.No, &e.ID, &e.ProjectNo, &e.AgentNo, &e.Engine, &e.TaskID, &e.Kind, &e.OccurredAt, &e.Payload)
	return e, err
}

// failuresOfTask returns the task's first task.failed events, their payloads unread.
func failuresOfTask(tx store.Reader, taskNo int64) ([]ingestEvent, error) {
	return store.All(tx, scanStoredEvent, sqlFailuresOfTask, taskNo)
}

func storedEvent(tx store.Reader, no int64) (ingestEvent, error) {
	return scanStoredEvent(tx.QueryRow(sqlStoredEvents+`WHERE event_no = ?`, no))
}

// EventNo finds the position of the stored event with the same identity.
func eventNo(tx store.Reader, e *NewEvent) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT event_no FROM events WHERE project_no = ?1 AND occurred_at = ?2 AND id = ?3
UNION ALL SELECT event_no FROM events WHERE project_no = ?1 AND id = ?3 AND time_replaced = 1`, e.ProjectNo, e.OccurredAt, e.ID)
}

// replaceStreamEvent gives the place in the log to an agent's event, if the event stream has taken it. The agent's has what the
// application allows to be kept, and shows which agent to ask about the task.
func replaceStreamEvent(tx *store.Tx, e *NewEvent) error {
	return tx.Do(`UPDATE events SET agent_no = ?4, payload = ?5 WHERE project_no = ?1 AND occurred_at = ?2 AND id = ?3
AND agent_no = (SELECT s.agent_no FROM event_streams s WHERE s.project_no = ?1)`, e.ProjectNo, e.OccurredAt, e.ID, e.AgentNo, e.Payload)
}
