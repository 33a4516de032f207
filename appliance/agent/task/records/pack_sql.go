package records

import (
	"maps"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/store"
)

// packedKey names, in meta, the position up to which packing has looked at the log.
const packedKey = "events_packed"

// nextWindow returns nil while the rows are too few.
func nextWindow(tx store.Reader) (*window, error) {
	after, _, err := store.MetaNumber(tx, packedKey)
	if err != nil {
		return nil, err
	}
	w := window{after: after}
	err = tx.QueryRow(`SELECT event_no FROM events WHERE event_no > ? ORDER BY event_no LIMIT 1 OFFSET ?`, w.after, eventblock.MaxEvents-1).
		Scan(&w.upTo)
	if err != nil {
		return nil, store.NoRowIsZero(err)
	}
	w.state, err = stateOf(tx, &w)
	return &w, err
}

func stateOf(tx store.Reader, w *window) (state string, err error) {
	return store.Scalar[string](tx, `SELECT coalesce(group_concat(task_no || ':' || octet_length(payload)), '') FROM events NOT INDEXED
WHERE event_no > ? AND event_no <= ?`,
		w.after, w.upTo)
}

type packable struct {
	eventblock.Event
	projectNo int64
}

// packableEvents returns the events of the window that a block gives back exactly.
func packableEvents(tx store.Reader, w *window) (events []packable, err error) {
	projects := map[int64]string{}
	events = make([]packable, 0, eventblock.MaxEvents)
	err = store.Each(tx, func(row *store.Row) error {
		var e packable
		var id uuid.UUID
		if err := row.Scan(&e.No, &id, &e.projectNo, &e.AgentNo, &e.TaskNo, &e.Engine, &e.TaskID, &e.Kind, &e.Second, &e.Payload); err != nil {
			return err
		}
		if projects[e.projectNo] == "" {
			project, err := projectID(tx, e.projectNo)
			if err != nil {
				return err
			}
			projects[e.projectNo] = project.String()
		}
		if eventblock.Holds(e.Kind) && id == task.EventID(projects[e.projectNo], e.TaskID, e.Kind, e.Second) {
			events = append(events, e)
		}
		return nil
	}, `SELECT event_no, id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at / 1000000, payload FROM events NOT INDEXED
WHERE event_no > ? AND event_no <= ? AND task_no IS NOT NULL AND NOT time_replaced AND occurred_at % 1000000 = 0
AND octet_length(payload) <= ? ORDER BY event_no`, w.after, w.upTo, maxPackedPayload)
	return events, err
}

var sqlDeletePacked = store.NewMany(`DELETE FROM events WHERE event_no IN (`, 1, `)`)

// storeWindow replaces rows by their blocks, unless they have changed since they were read.
func storeWindow(tx *store.Tx, w *window) (moved int, err error) {
	if state, err := stateOf(tx, w); err != nil || state != w.state {
		return 0, err
	}
	for _, b := range w.blocks {
		err := store.ExecMany(tx, sqlDeletePacked, nil, b.Events, func(args []any, e eventblock.Event) []any { return append(args, e.No) }, nil)
		if err != nil {
			return 0, err
		}
		seconds := slices.Sorted(maps.Keys(packed.BySecond.Count(b.Events)))
		if err := tx.Do(`INSERT INTO event_blocks (block_no, project_no, first_no, first_second, last_second, events, heads, payloads)
VALUES (?, ?, ?, ?, ?, ?, ?, ?)`, b.No, b.ProjectNo, b.Events[0].No, seconds[0], seconds[len(seconds)-1], len(b.Events), b.Heads, b.Payloads); err != nil {
			return 0, err
		}
		if err := packed.Index(tx, b, nil); err != nil {
			return 0, err
		}
		moved += len(b.Events)
	}
	err = tx.Do(packed.SQLRaiseMeta, packedKey, strconv.FormatInt(w.upTo, 10))
	return moved, err
}

func projectID(tx store.Reader, no int64) (id uuid.UUID, err error) {
	return store.Scalar[uuid.UUID](tx, `SELECT id FROM projects WHERE project_no = ?`, no)
}

func agentID(tx store.Reader, no int64) (id uuid.UUID, err error) {
	return store.Scalar[uuid.UUID](tx, `SELECT id FROM agents WHERE agent_no = ?`, no)
}

const (
	sqlBlocksAfter = `SELECT block_no, first_no FROM event_blocks WHERE project_no = ? AND block_no > ? ORDER BY block_no`

	// Both give a second that no event in this block or a following one is after.
	sqlBlocksByTime = `SELECT block_no, second FROM event_block_seconds WHERE project_no = ? AND second BETWEEN ? AND ? ORDER BY second DESC`
	sqlBlocksOfTask = `SELECT b.block_no, b.last_second FROM event_block_tasks t CROSS JOIN event_blocks b ON b.block_no = t.block_no
WHERE t.task_no = ? AND b.last_second >= ? AND b.first_second <= ? ORDER BY b.last_second DESC`
)

// hasFewEvents reports whether a task has at most FewRows events.
func hasFewEvents(tx store.Reader, taskNo int64) (bool, error) {
	var packed int
	err := tx.QueryRow(`SELECT coalesce(sum(events), 0) FROM (SELECT events FROM event_block_tasks WHERE task_no = ? LIMIT ?)`,
		taskNo, task.FewRows+1).Scan(&packed)
	if err != nil || packed > task.FewRows {
		return false, err
	}
	return store.AtMost(tx, task.FewRows-packed, `SELECT 1 FROM events WHERE task_no = ?`, taskNo)
}
