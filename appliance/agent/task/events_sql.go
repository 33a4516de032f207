package task

import (
	"strconv"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// CROSS fixes the order of the joins: the events lead, in the order that is asked for.
const sqlEventColumns = `SELECT e.event_no, e.id, p.id, a.id, e.engine, e.task_id, e.kind, e.occurred_at, e.payload
FROM events e CROSS JOIN projects p ON p.project_no = e.project_no CROSS JOIN agents a ON a.agent_no = e.agent_no`

// eventsBetween returns the project's events with positions in (after, upTo], oldest first.
func eventsBetween(tx store.Reader, projectNo, after, upTo int64, f EventFilter, limit int) ([]Event, error) {
	text, args := streamQuery(projectNo, after, upTo, f, limit)
	rows, err := queryEvents(tx, text, args...)
	if err != nil {
		return nil, err
	}
	return (&blockSearch{tx: tx, projectNo: projectNo, filter: f}).stream(rows, after, upTo, limit)
}

func streamQuery(projectNo, after, upTo int64, f EventFilter, limit int) (string, []any) {
	q := store.Where{}
	q.And("e.event_no > ? AND e.event_no <= ?", after, upTo)
	// The unary plus keeps the planner on the log itself: any index on the project is ordered by time, not by position.
	q.And("+e.project_no = ?", projectNo)
	matchEvents(&q, f)
	if !f.Since.IsZero() {
		q.And("+e.occurred_at >= ?", f.Since.UnixMicro())
	}
	return q.Text(sqlEventColumns) + ` ORDER BY e.event_no LIMIT ?`, append(q.Args, limit)
}

func matchEvents(q *store.Where, f EventFilter) {
	q.Equal("e.engine", f.Engine)
	q.Equal("e.task_id", f.TaskID)
	q.Equal("e.kind", f.Kind)
	if f.AgentID != uuid.Nil {
		q.And("e.agent_no = (SELECT agent_no FROM agents WHERE id = ?)", f.AgentID)
	}
}

func queryEvents(tx store.Reader, text string, args ...any) ([]Event, error) {
	return store.All(tx, func(row *store.Row) (e Event, err error) {
		err = row.Scan(&e.No, &e.ID, &e.ProjectID, &e.AgentID, &e.Engine, &e.TaskID, &e.Kind, &e.OccurredAt,
			&e.Payload)
		return e, err
	}, text, args...)
}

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

// eventNo finds the position of the stored event with the same identity.
func eventNo(tx store.Reader, e *NewEvent) (no int64, err error) {
	err = tx.QueryRow(`SELECT event_no FROM events WHERE project_no = ?1 AND occurred_at = ?2 AND id = ?3
UNION ALL SELECT event_no FROM events WHERE project_no = ?1 AND id = ?3 AND time_replaced = 1`, e.ProjectNo, e.OccurredAt, e.ID).Scan(&no)
	return no, err
}

const (
	sqlSequence  = `SELECT seq FROM sqlite_sequence WHERE name = ?`
	sqlMetaInt   = `SELECT CAST(value AS TEXT) FROM meta WHERE key = ?`
	sqlRaiseMeta = `INSERT INTO meta (key, value) VALUES (?1, CAST(?2 AS BLOB))
ON CONFLICT (key) DO UPDATE SET value = excluded.value WHERE CAST(CAST(value AS TEXT) AS INTEGER) < CAST(?2 AS INTEGER)`
)

// eventBounds returns the ends of the project's log of events.
func eventBounds(tx store.Reader, projectNo int64) (b EventBounds, err error) {
	if b.Head, err = querySequence(tx, "events"); err != nil {
		return b, err
	}
	var text string
	err = tx.QueryRow(sqlMetaInt, eventsPrunedKey(projectNo)).Scan(&text)
	if fault.Is(err, fault.NotFound) {
		return b, nil
	}
	if err != nil {
		return b, err
	}
	if b.Pruned, err = strconv.ParseInt(text, 10, 64); err != nil {
		return b, fault.Wrap(fault.Internal, err, "read how far events were pruned")
	}
	return b, nil
}

func eventsPrunedKey(projectNo int64) string {
	return "events_pruned:" + strconv.FormatInt(projectNo, 10)
}

// querySequence returns the highest number that an AUTOINCREMENT table ever gave.
func querySequence(tx store.Reader, table string) (int64, error) {
	var n int64
	err := tx.QueryRow(sqlSequence, table).Scan(&n)
	if fault.Is(err, fault.NotFound) {
		return 0, nil
	}
	return n, err
}

const sqlFirstEventAt = `SELECT min(at) FROM (SELECT min(occurred_at) AS at FROM events WHERE project_no = ?1
UNION ALL SELECT min(second) * 1000000 FROM event_block_seconds WHERE project_no = ?1)`

// FirstEventAt is the time of the project's oldest event; zero when it has none.
func FirstEventAt(tx store.Reader, projectNo int64) (at time.Time, err error) {
	err = tx.QueryRow(sqlFirstEventAt, projectNo).Scan(&at)
	return at, err
}

// eventsExpired reports whether the project has events before the cutoff.
func eventsExpired(tx store.Reader, projectNo int64, cutoff time.Time) (bool, error) {
	first, err := FirstEventAt(tx, projectNo)
	return !first.IsZero() && first.UnixMicro() < cutoff.UnixMicro(), err
}

const sqlPruneEvents = `DELETE FROM events WHERE event_no IN
(SELECT event_no FROM events WHERE project_no = ? AND occurred_at < ? ORDER BY occurred_at, id LIMIT ?) RETURNING event_no`

// pruneEvents removes at most limit of the project's oldest rows before the cutoff, then those events of one block.
func pruneEvents(tx *store.Tx, projectNo int64, cutoff time.Time, limit int) (removed int, more bool, err error) {
	if removed, err = pruneRows(tx, projectNo, cutoff, limit); err != nil || removed == limit {
		return removed, true, err
	}
	no, at, err := oldestBlock(tx, projectNo)
	if err != nil || no == 0 || at.UnixMicro() >= cutoff.UnixMicro() {
		return removed, false, err
	}
	packed, err := pruneBlock(tx, projectNo, no, cutoff)
	return removed + packed, true, err
}

func pruneRows(tx *store.Tx, projectNo int64, cutoff time.Time, limit int) (removed int, err error) {
	var highest int64
	err = store.Each(tx, func(row *store.Row) error {
		var no int64
		if err := row.Scan(&no); err != nil {
			return err
		}
		highest = max(highest, no)
		removed++
		return nil
	}, sqlPruneEvents, projectNo, cutoff.UnixMicro(), limit)
	if err != nil || removed == 0 {
		return 0, err
	}
	return removed, raisePruned(tx, projectNo, highest)
}

// raisePruned raises the low watermark of the project's log to a position that was removed.
func raisePruned(tx *store.Tx, projectNo, position int64) error {
	_, err := tx.Exec(sqlRaiseMeta, eventsPrunedKey(projectNo), strconv.FormatInt(position, 10))
	return err
}

const sqlRetention = `SELECT project_no, iif(retention_follows_server, 0, retention_days) FROM projects ORDER BY project_no`

// SelectRetention lists the projects with how long they keep their records, archived ones included.
func SelectRetention(tx store.Reader) ([]ProjectRetention, error) {
	return store.All(tx, func(row *store.Row) (p ProjectRetention, err error) {
		err = row.Scan(&p.ProjectNo, &p.Days)
		return p, err
	}, sqlRetention)
}

// replaceStreamEvent gives the place in the log to an agent's event, if the event stream has taken it. The agent's has what the
// application allows to be kept, and shows which agent to ask about the task.
func replaceStreamEvent(tx *store.Tx, e *NewEvent) error {
	_, err := tx.Exec(`UPDATE events SET agent_no = ?4, payload = ?5 WHERE project_no = ?1 AND occurred_at = ?2 AND id = ?3
AND agent_no = (SELECT s.agent_no FROM event_streams s WHERE s.project_no = ?1)`, e.ProjectNo, e.OccurredAt, e.ID, e.AgentNo, e.Payload)
	return err
}
