package task

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/store"
)

// packedKey names, in meta, the position up to which packing has looked at the log.
const packedKey = "events_packed"

// nextWindow returns nil while the rows are too few.
func nextWindow(tx store.Reader) (*window, error) {
	var w window
	if err := store.NoRowIsZero(tx.QueryRow(sqlMetaInt, packedKey).Scan(&w.after)); err != nil {
		return nil, err
	}
	err := tx.QueryRow(`SELECT event_no FROM events WHERE event_no > ? ORDER BY event_no LIMIT 1 OFFSET ?`, w.after, eventblock.MaxEvents-1).
		Scan(&w.upTo)
	if err != nil {
		return nil, store.NoRowIsZero(err)
	}
	w.state, err = stateOf(tx, &w)
	return &w, err
}

func stateOf(tx store.Reader, w *window) (state string, err error) {
	err = tx.QueryRow(`SELECT coalesce(group_concat(task_no || ':' || octet_length(payload)), '') FROM events NOT INDEXED
WHERE event_no > ? AND event_no <= ?`,
		w.after, w.upTo).Scan(&state)
	return state, err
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
		if eventblock.Holds(e.Kind) && id == taskEventID(projects[e.projectNo], e.TaskID, e.Kind, e.Second) {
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
func storeWindow(tx *store.Tx, w *window) (packed int, err error) {
	if state, err := stateOf(tx, w); err != nil || state != w.state {
		return 0, err
	}
	for _, b := range w.blocks {
		err := store.ExecMany(tx, sqlDeletePacked, nil, b.events, func(args []any, e eventblock.Event) []any { return append(args, e.No) }, nil)
		if err != nil {
			return 0, err
		}
		seconds := slices.Sorted(maps.Keys(bySecond.count(b.events)))
		if _, err := tx.Exec(`INSERT INTO event_blocks (block_no, project_no, first_no, first_second, last_second, events, heads, payloads)
VALUES (?, ?, ?, ?, ?, ?, ?, ?)`, b.no, b.projectNo, b.events[0].No, seconds[0], seconds[len(seconds)-1], len(b.events), b.heads, b.payloads); err != nil {
			return 0, err
		}
		if err := indexBlock(tx, b, nil); err != nil {
			return 0, err
		}
		packed += len(b.events)
	}
	_, err = tx.Exec(sqlRaiseMeta, packedKey, strconv.FormatInt(w.upTo, 10))
	return packed, err
}

// blockKey is something by which blocks are found.
type blockKey func(*eventblock.Event) int64

var (
	bySecond blockKey = func(e *eventblock.Event) int64 { return e.Second }
	byTask   blockKey = func(e *eventblock.Event) int64 { return e.TaskNo }
)

func (key blockKey) count(events []eventblock.Event) map[int64]int64 {
	counts := map[int64]int64{}
	for i := range events {
		counts[key(&events[i])]++
	}
	return counts
}

// changed returns, in order, the keys of a that b counts otherwise.
func changed(a, b map[int64]int64) []int64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(key int64) bool { return a[key] == b[key] })
}

var (
	sqlAddSeconds  = store.NewInsert("event_block_seconds", `block_no, project_no, second`, 2, "")
	sqlDropSeconds = store.NewMany(`DELETE FROM event_block_seconds WHERE block_no = ? AND project_no = ? AND second IN (`, 1, `)`)
	sqlAddTasks    = store.NewInsert("event_block_tasks", `block_no, task_no, events`, 1, "")
	sqlDropTasks   = store.NewMany(`DELETE FROM event_block_tasks WHERE block_no = ? AND task_no IN (`, 1, `)`)
)

// indexBlock updates the rows that lead to a block, which had the events before.
func indexBlock(tx *store.Tx, b *block, before []eventblock.Event) error {
	key := func(args []any, key int64) []any { return append(args, key) }
	was, is := bySecond.count(before), bySecond.count(b.events)
	if err := store.ExecMany(tx, sqlDropSeconds, []any{b.no, b.projectNo}, changed(was, is), key, nil); err != nil {
		return err
	}
	if err := store.ExecMany(tx, sqlAddSeconds, []any{b.no, b.projectNo}, changed(is, was), key, nil); err != nil {
		return err
	}
	was, is = byTask.count(before), byTask.count(b.events)
	if err := store.ExecMany(tx, sqlDropTasks, []any{b.no}, changed(was, is), key, nil); err != nil {
		return err
	}
	return store.ExecMany(tx, sqlAddTasks, []any{b.no}, changed(is, was), func(args []any, no int64) []any { return append(args, no, is[no]) }, nil)
}

// editBlock shows keep every event of a block, which it may change, and removes those that it does not want. Streams get their gap.
func editBlock(tx *store.Tx, no int64, keep func(*eventblock.Event) bool) (removed int, err error) {
	b, err := readBlock(tx, no)
	if err != nil {
		return 0, err
	}
	before := b.events
	b.events = nil
	var highest int64
	for _, e := range before {
		if keep(&e) {
			b.events = append(b.events, e)
		} else {
			highest = e.No
		}
	}
	if len(b.events) == 0 {
		_, err = tx.Exec(`DELETE FROM event_blocks WHERE block_no = ?`, no)
	} else {
		b.heads, b.payloads = eventblock.Encode(b.events)
		_, err = tx.Exec(`UPDATE event_blocks SET events = ?, heads = ?, payloads = ? WHERE block_no = ?`, len(b.events), b.heads, b.payloads, no)
	}
	if err == nil {
		err = raisePruned(tx, b.projectNo, highest)
	}
	if err != nil {
		return 0, err
	}
	return len(before) - len(b.events), indexBlock(tx, b, before)
}

// pruneBlock removes a block's events before the cutoff.
func pruneBlock(tx *store.Tx, projectNo, no int64, cutoff time.Time) (removed int, err error) {
	kept := cutoff.Add(time.Second - time.Microsecond).Unix()
	if removed, err = editBlock(tx, no, func(e *eventblock.Event) bool { return e.Second >= kept }); !isDamaged(err) {
		return removed, err
	}
	// A damaged block must not stop retention. It loses its seconds as they expire, and goes with the last.
	const seconds = `FROM event_block_seconds WHERE project_no = ?1 AND block_no = ?2 AND second <`
	if _, err := tx.Exec(`DELETE `+seconds+` ?3`, projectNo, no, kept); err != nil {
		return 0, err
	}
	err = tx.QueryRow(`DELETE FROM event_blocks WHERE block_no = ?2 AND NOT EXISTS (SELECT 1 `+seconds+`= last_second) RETURNING events`,
		projectNo, no).Scan(&removed)
	if err != nil {
		return 0, store.NoRowIsZero(err)
	}
	if _, err := tx.Exec(`DELETE FROM event_block_tasks WHERE block_no = ?`, no); err != nil {
		return 0, err
	}
	return removed, raisePruned(tx, projectNo, no)
}

func blocksOfTask(tx store.Reader, taskNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT block_no FROM event_block_tasks WHERE task_no = ?`, taskNo)
}

// relinkPacked is relinkEvents for blocks. A damaged one has nothing to give.
func relinkPacked(tx *store.Tx, from, to int64) error {
	blocks, err := blocksOfTask(tx, from)
	for _, no := range blocks {
		if _, err := editBlock(tx, no, func(e *eventblock.Event) bool {
			if e.TaskNo == from {
				e.TaskNo = to
			}
			return true
		}); err != nil && !isDamaged(err) {
			return err
		}
	}
	return err
}
