package packed

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/store"
)

// SQLRaiseMeta raises the number that meta has under a key.
const SQLRaiseMeta = `INSERT INTO meta (key, value) VALUES (?1, CAST(?2 AS BLOB))
ON CONFLICT (key) DO UPDATE SET value = excluded.value WHERE CAST(CAST(value AS TEXT) AS INTEGER) < CAST(?2 AS INTEGER)`

// EventsPrunedKey names, in meta, the low watermark of the project's log.
func EventsPrunedKey(projectNo int64) string {
	return "events_pruned:" + strconv.FormatInt(projectNo, 10)
}

// RaisePruned raises the low watermark of the project's log to a position that was removed.
func RaisePruned(tx *store.Tx, projectNo, position int64) error {
	return tx.Do(SQLRaiseMeta, EventsPrunedKey(projectNo), strconv.FormatInt(position, 10))
}

// blockKey is something by which blocks are found.
type blockKey func(*eventblock.Event) int64

var (
	BySecond blockKey = func(e *eventblock.Event) int64 { return e.Second }
	byTask   blockKey = func(e *eventblock.Event) int64 { return e.TaskNo }
)

func (key blockKey) Count(events []eventblock.Event) map[int64]int64 {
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

// Index updates the rows that lead to a block, which had the events before.
func Index(tx *store.Tx, b *Block, before []eventblock.Event) error {
	key := func(args []any, key int64) []any { return append(args, key) }
	was, is := BySecond.Count(before), BySecond.Count(b.Events)
	if err := store.ExecMany(tx, sqlDropSeconds, []any{b.No, b.ProjectNo}, changed(was, is), key, nil); err != nil {
		return err
	}
	if err := store.ExecMany(tx, sqlAddSeconds, []any{b.No, b.ProjectNo}, changed(is, was), key, nil); err != nil {
		return err
	}
	was, is = byTask.Count(before), byTask.Count(b.Events)
	if err := store.ExecMany(tx, sqlDropTasks, []any{b.No}, changed(was, is), key, nil); err != nil {
		return err
	}
	return store.ExecMany(tx, sqlAddTasks, []any{b.No}, changed(is, was), func(args []any, no int64) []any { return append(args, no, is[no]) }, nil)
}

// Edit shows keep every event of a block, which it may change, and removes those that it does not want. Streams get their gap.
func Edit(tx *store.Tx, no int64, keep func(*eventblock.Event) bool) (removed int, err error) {
	b, err := Read(tx, no)
	if err != nil {
		return 0, err
	}
	before := b.Events
	b.Events = nil
	var highest int64
	for _, e := range before {
		if keep(&e) {
			b.Events = append(b.Events, e)
		} else {
			highest = e.No
		}
	}
	if len(b.Events) == 0 {
		err = tx.Do(`DELETE FROM event_blocks WHERE block_no = ?`, no)
	} else {
		b.Heads, b.Payloads = eventblock.Encode(b.Events)
		err = tx.Do(`UPDATE event_blocks SET events = ?, heads = ?, payloads = ? WHERE block_no = ?`, len(b.Events), b.Heads, b.Payloads, no)
	}
	if err == nil {
		err = RaisePruned(tx, b.ProjectNo, highest)
	}
	if err != nil {
		return 0, err
	}
	return len(before) - len(b.Events), Index(tx, b, before)
}

// Prune removes a block's events before the cutoff.
func Prune(tx *store.Tx, projectNo, no int64, cutoff time.Time) (removed int, err error) {
	kept := cutoff.Add(time.Second - time.Microsecond).Unix()
	if removed, err = Edit(tx, no, func(e *eventblock.Event) bool { return e.Second >= kept }); !IsDamaged(err) {
		return removed, err
	}
	// A damaged block must not stop retention. It loses its seconds as they expire, and goes with the last.
	const seconds = `FROM event_block_seconds WHERE project_no = ?1 AND block_no = ?2 AND second <`
	if err := tx.Do(`DELETE `+seconds+` ?3`, projectNo, no, kept); err != nil {
		return 0, err
	}
	err = tx.QueryRow(`DELETE FROM event_blocks WHERE block_no = ?2 AND NOT EXISTS (SELECT 1 `+seconds+`= last_second) RETURNING events`,
		projectNo, no).Scan(&removed)
	if err != nil {
		return 0, store.NoRowIsZero(err)
	}
	if err := tx.Do(`DELETE FROM event_block_tasks WHERE block_no = ?`, no); err != nil {
		return 0, err
	}
	return removed, RaisePruned(tx, projectNo, no)
}

// EditTasks lets change rewrite each packed event of the tasks. A damaged block cannot be read, and is left to retention.
func EditTasks(tx *store.Tx, taskNos []int64, change func(*eventblock.Event) error) error {
	var blocks []int64
	for _, taskNo := range taskNos {
		found, err := OfTask(tx, taskNo)
		if err != nil {
			return err
		}
		blocks = append(blocks, found...)
	}
	slices.Sort(blocks)
	for _, no := range slices.Compact(blocks) {
		var failed error
		_, err := Edit(tx, no, func(e *eventblock.Event) bool {
			if failed == nil && slices.Contains(taskNos, e.TaskNo) {
				failed = change(e)
			}
			return true
		})
		if err = cmp.Or(failed, err); err != nil && !IsDamaged(err) {
			return err
		}
	}
	return nil
}
