package records

import (
	"errors"
	"time"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// sqlNeeded holds when open work reads the finished task t, or when a second retry of it could not be refused without it.
// Whether a root may be retried depends on its having steps.
const sqlNeeded = `(` + retry.SQLWaiting + ` OR ` + retry.SQLHeld + `
OR EXISTS (SELECT 1 FROM task_retries x CROSS JOIN commands c ON c.command_no = x.command_no WHERE ` + retry.SQLRetryOfTask + `)
OR EXISTS (SELECT 1 FROM task_retries x INDEXED BY task_retries_by_new_task CROSS JOIN commands c ON c.command_no = x.command_no
	WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = t.task_id)
OR EXISTS (SELECT 1 FROM automation_runs u WHERE u.project_no = t.project_no AND u.engine = t.engine AND u.target = t.task_id
	AND u.ended_at IS NULL)
OR EXISTS (SELECT 1 FROM tasks s WHERE s.project_no = t.project_no AND s.root_task_id = t.task_id AND s.state NOT IN ` + sqlFinished + `)
OR EXISTS (SELECT 1 FROM tasks s WHERE s.project_no = t.project_no AND s.engine = t.engine AND s.task_id = t.root_task_id
	AND s.task_no <> t.task_no AND s.state <> 'success'))`

const sqlFinished = `('success', 'failure', 'revoked')`

// sqlNamed holds when the task t is the target of an open command or proposal, or a schedule's latest or awaited run. No index leads
// from a task to these, so the lists are built once for a stretch, away from the writer.
const sqlNamed = `(substr(t.engine || ':' || t.task_id, 1, 200) IN (SELECT target_id FROM commands INDEXED BY commands_deadline
	WHERE status IN ('pending', 'dispatched') AND target_type = 'task')
OR t.task_id IN (SELECT (SELECT task_id FROM fires f WHERE f.schedule_no = s.schedule_no ORDER BY fired_at DESC, fire_no DESC LIMIT 1) FROM schedules s
	UNION ALL SELECT f.task_id FROM schedules s CROSS JOIN fires f ON f.schedule_no = s.schedule_no AND f.fired_at >= s.due_at
	UNION ALL SELECT j.atom FROM room_proposals p, json_tree(p.plan) j WHERE p.state IN ('pending', 'running')))`

// sqlEvictable takes the fields of finishedTasks.
const sqlEvictable = `t.state IN ` + sqlFinished + ` AND (t.state = 'success' OR NOT ?1) AND (?2 IS NULL OR t.updated_at < ?2)
AND NOT EXISTS (SELECT 1 FROM events e WHERE e.task_no = t.task_no AND e.event_no > ?3)
AND NOT EXISTS (SELECT 1 FROM event_block_tasks b WHERE b.task_no = t.task_no AND b.block_no > ?3)`

const (
	sqlScanEvictable = `SELECT t.task_no, coalesce(t.created_at >= ?2, 0), iif(` + sqlEvictable + ` AND ` + sqlNamed + ` IS NOT TRUE
AND NOT ` + sqlNeeded + `, 1, 0) FROM tasks t WHERE t.task_no > ?4 ORDER BY t.task_no LIMIT ?5`
	sqlStillEvictable = `SELECT t.project_no FROM tasks t WHERE t.task_no = ?4 AND ` + sqlEvictable + ` AND NOT ` + sqlNeeded
)

// finishedTasks are tasks that are evicted together with their events.
type finishedTasks struct {
	onlySuccessful bool
	changedBefore  *time.Time // nil: any time
	lastEvent      int64      // a task with an event after this position stays
}

func (f finishedTasks) scan(tx store.Reader, after int64) (found []int64, next int64, err error) {
	allYoung := true // one young task does not end the walk: the clock may have been wrong for a while
	err = store.Each(tx, func(row *store.Row) error {
		var young, evictable bool
		err := row.Scan(&next, &young, &evictable)
		if allYoung = allYoung && young; evictable {
			found = append(found, next)
		}
		return err
	}, sqlScanEvictable, f.onlySuccessful, store.TimeOrNull(f.changedBefore), f.lastEvent, after, evictScan)
	if err != nil || allYoung {
		return found, 0, err
	}
	var newest int64
	if err = tx.QueryRow(`SELECT max(task_no) FROM tasks`).Scan(&newest); next == newest {
		next = 0
	}
	return found, next, err
}

func (f finishedTasks) remove(tx *store.Tx, no int64, gone *removal) error {
	var projectNo int64
	if err := tx.QueryRow(sqlStillEvictable, f.onlySuccessful, store.TimeOrNull(f.changedBefore), f.lastEvent, no).Scan(&projectNo); err != nil {
		return store.NoRowIsZero(err)
	}
	return deleteTaskWithEvents(tx, projectNo, no, gone)
}

func deleteTaskWithEvents(tx *store.Tx, projectNo, taskNo int64, gone *removal) error {
	var events, highest int64
	if err := tx.QueryRow(`SELECT count(*), coalesce(max(event_no), 0) FROM events WHERE task_no = ?`, taskNo).Scan(&events, &highest); err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM events WHERE task_no = ?`, taskNo); err != nil {
		return err
	}
	gone.tasks++
	gone.addEvents(projectNo, events, highest)
	if err := tx.Do(sqlDeleteTaskNo, taskNo); err != nil {
		return err
	}
	return gone.addPacked(tx, taskNo)
}

func (r *removal) addPacked(tx store.Reader, taskNo int64) error {
	blocks, err := packed.OfTask(tx, taskNo)
	for _, no := range blocks {
		r.packedTasks[taskNo], r.blocks[no] = true, true
	}
	return err
}

// loosePacked are the numbers of deleted tasks that have packed events up to a position.
type loosePacked struct{ lastEvent int64 }

func (l loosePacked) scan(tx store.Reader, after int64) (found []int64, next int64, err error) {
	return scanLoose(tx, `SELECT b.task_no, max(b.block_no) <= ?2 AND NOT EXISTS (SELECT 1 FROM tasks t WHERE t.task_no = b.task_no)
FROM event_block_tasks b WHERE b.task_no > ?1 GROUP BY b.task_no ORDER BY b.task_no LIMIT ?3`, after, l.lastEvent)
}

func (loosePacked) remove(tx *store.Tx, no int64, gone *removal) error { return gone.addPacked(tx, no) }

// looseEvents are the events up to a position that belong to no stored task.
type looseEvents struct{ lastEvent int64 }

// A snapshot of schedules is put together from its stored frames, which keep their rows until then.
const sqlScanLooseEvents = `SELECT e.event_no, NOT EXISTS (SELECT 1 FROM tasks t WHERE t.task_no = e.task_no)
AND iif(e.kind = 'schedule.snapshot' AND json_valid(e.payload), e.payload -> '$.external_snapshot_frame.schedules[0]', NULL) IS NULL
FROM events e WHERE e.event_no > ? AND e.event_no <= ? ORDER BY e.event_no LIMIT ?`

func (l looseEvents) scan(tx store.Reader, after int64) (found []int64, next int64, err error) {
	return scanLoose(tx, sqlScanLooseEvents, after, l.lastEvent)
}

func scanLoose(tx store.Reader, query string, after, lastEvent int64) (found []int64, next int64, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var loose bool
		err := row.Scan(&next, &loose)
		if loose {
			found = append(found, next)
		}
		return err
	}, query, after, lastEvent, evictScan)
	return found, next, err
}

func (looseEvents) remove(tx *store.Tx, no int64, gone *removal) error {
	projects, err := store.Column[int64](tx, `DELETE FROM events WHERE event_no = ? RETURNING project_no`, no)
	for _, projectNo := range projects {
		gone.addEvents(projectNo, 1, no)
	}
	return err
}

// finish removes the packed events, and lets the streams that are behind a removed event know. A damaged block is left to retention.
func (r *removal) finish(tx *store.Tx) error {
	for no := range r.blocks {
		n, err := packed.Edit(tx, no, func(e *eventblock.Event) bool { return !r.packedTasks[e.TaskNo] })
		if err != nil && !packed.IsDamaged(err) {
			return err
		}
		r.events += int64(n)
	}
	for projectNo, highest := range r.highest {
		if err := packed.RaisePruned(tx, projectNo, highest); err != nil {
			return err
		}
	}
	return nil
}

// unusedBytes is the size of the database's free pages.
func unusedBytes(tx store.Reader) (int64, error) {
	var pages, size int64
	err := errors.Join(tx.QueryRow(`PRAGMA freelist_count`).Scan(&pages), tx.QueryRow(`PRAGMA page_size`).Scan(&size))
	return pages * size, err
}

const evictedKey = "history_evicted"

func selectEvicted(tx store.Reader) (Evicted, error) { return store.MetaJSON[Evicted](tx, evictedKey) }

func addEvicted(tx *store.Tx, gone *removal, bytes int64) error {
	e, err := selectEvicted(tx)
	if err != nil {
		return err
	}
	return store.SetMetaJSON(tx, evictedKey, Evicted{Tasks: e.Tasks + gone.tasks, Events: e.Events + gone.events, Bytes: e.Bytes + bytes, LastAt: tx.Now()})
}
