package records

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/postings"
	"signalbox/store"
)

const sqlChangeCount = `(SELECT count(*) FROM task_segment_changes c WHERE c.segment_no = task_segments.segment_no)`

// rangeToIndex returns the ids of the first segment after an id that is not indexed or has too many changes, or else those of the tail.
func rangeToIndex(tx store.Reader, projectNo int64, after uuid.UUID, maxChanges int) (idRange, error) {
	ids := idRange{upTo: uuid.Max}
	err := tx.QueryRow(`SELECT last_id FROM task_segments WHERE project_no = ? AND last_id > ?
AND (state <> 'indexed' OR `+sqlChangeCount+` > ?) ORDER BY last_id LIMIT 1`, projectNo, after, maxChanges).Scan(&ids.upTo)
	if err = store.NoRowIsZero(err); err != nil {
		return ids, err
	}
	err = tx.QueryRow(`SELECT last_id FROM task_segments WHERE project_no = ? AND last_id < ? ORDER BY last_id DESC LIMIT 1`,
		projectNo, ids.upTo).Scan(&ids.after)
	return ids, store.NoRowIsZero(err)
}

const sqlOfSegment = ` FROM tasks t WHERE t.project_no = ? AND t.id > ? AND t.id <= ? ORDER BY t.id`

// endOfSegment returns the id of the task that fills a segment, or the end of the range if none does.
func endOfSegment(tx store.Reader, projectNo int64, ids idRange, tasks int) (uuid.UUID, error) {
	end, room := ids.upTo, segmentBytes
	err := store.Each(tx, func(row *store.Row) error {
		var id uuid.UUID
		var size int
		if err := row.Scan(&id, &size); err != nil {
			return err
		}
		tasks--
		room -= size
		if tasks > 0 && room > 0 {
			return nil
		}
		end = id
		return store.ErrStop
	}, `SELECT t.id, `+sqlTextBytes+sqlOfSegment, projectNo, ids.after, ids.upTo)
	return end, err
}

// beginSegment sets the segment's number. From its commit on, a change to one of the tasks is noticed.
func beginSegment(tx *store.Tx, seg *segment) error {
	return tx.QueryRow(`INSERT INTO task_segments (project_no, last_id, state) VALUES (?, ?, 'building')
ON CONFLICT (project_no, last_id) DO UPDATE SET state = 'building' RETURNING segment_no`, seg.projectNo, seg.ids.upTo).Scan(&seg.no)
}

const sqlTasksToIndex = `SELECT ` + sqlTaskText + `, t.id, t.created_at, coalesce(max(` + sqlRankedRuntime + `, 0), 0), ` + sqlCountedState + `,
t.priority, coalesce(t.queue, ''), coalesce(t.worker_name, ''), ` + task.SQLActiveAt + `,
CASE WHEN t.state <> 'failure' THEN '' ELSE (SELECT coalesce(group_concat(hex(g.id), ' '), '') FROM events e
CROSS JOIN failures f ON f.event_no = e.event_no AND +f.occurred_at = e.occurred_at
CROSS JOIN failure_groups g ON g.failure_group_no = f.failure_group_no WHERE e.task_no = t.task_no) END` + sqlOfSegment

func eachTaskToIndex(tx store.Reader, seg *segment, add func(*indexedTask)) error {
	var t indexedTask
	var own task.Filter // the one that names all of the task's values
	var groups string
	return store.Each(tx, func(row *store.Row) error {
		err := row.Scan(append(t.columns(), &t.id, &t.createdAt, &t.runtimeMS, &t.state, &own.Priority, &own.Queue, &own.Worker,
			&t.activeAt, &groups)...)
		if err != nil {
			return err
		}
		own.Name, own.State = t.name, t.state
		t.labels = labelsOfTask(&own)
		for group := range strings.FieldsSeq(groups) {
			id, err := uuid.Parse(group)
			if err != nil {
				return err
			}
			if !slices.Contains(t.labels, groupLabel(id)) {
				t.labels = append(t.labels, groupLabel(id))
			}
		}
		add(&t)
		return nil
	}, sqlTasksToIndex, seg.projectNo, seg.ids.after, seg.ids.upTo)
}

var sqlInsertWords = store.NewInsert("task_segment_words", `segment_no, last_hash, chunk`, 1, "")

// storeSegment does nothing if the segment has become stale since beginSegment. One without tasks is removed.
func storeSegment(tx *store.Tx, b *segmentBuilder) (indexed int, err error) {
	if b.tasks == 0 {
		err := tx.Do(`DELETE FROM task_segments WHERE segment_no = ? AND state = 'building'`, b.no)
		return 0, err
	}
	res, err := tx.Exec(`UPDATE task_segments SET state = 'indexed', first_id = ?, oldest_at = ?, newest_at = ?, tasks = ?, base_no = ?,
first_active_at = ?, last_active_at = ? WHERE segment_no = ? AND state = 'building'`,
		b.firstID, b.oldestAt, b.newestAt, b.tasks, b.baseNo, b.firstActiveAt, b.lastActiveAt, b.no)
	if err != nil || res.RowsAffected() == 0 {
		return 0, err
	}
	for _, label := range slices.Sorted(maps.Keys(b.labels)) {
		states, err := store.JSONText(b.labels[label].states)
		if err != nil {
			return 0, err
		}
		if err := tx.Do(`INSERT INTO task_segment_labels (segment_no, label, states, slowest) VALUES (?, ?, ?, ?)`,
			b.no, label, states, b.labels[label].slowest); err != nil {
			return 0, err
		}
	}
	return b.tasks, store.ExecMany(tx, sqlInsertWords, []any{b.no}, b.chunks, func(args []any, c postings.Chunk) []any {
		return append(args, int64(c.LastHash), c.Data)
	}, nil)
}

const sqlSegments = `SELECT segment_no, last_id, state = 'indexed', first_id, oldest_at, newest_at, first_active_at, last_active_at,
tasks, base_no, ` + sqlChangeCount + ` FROM task_segments WHERE project_no = ?`

func (s *segment) scan(row *store.Row) error {
	return row.Scan(&s.no, &s.ids.upTo, &s.indexed, &s.firstID, &s.oldestAt, &s.newestAt, &s.firstActiveAt, &s.lastActiveAt, &s.tasks, &s.baseNo,
		&s.changes)
}

// eachSegment calls fn for the tail and the segments that overlap the range, newest first, and returns its error, store.ErrStop included.
func eachSegment(tx store.Reader, projectNo int64, ids idRange, fn func(*segment) error) error {
	seg := segment{ids: idRange{upTo: uuid.Max}}
	err := seg.scan(tx.QueryRow(sqlSegments+` AND last_id >= ? ORDER BY last_id LIMIT 1`, projectNo, ids.upTo))
	if err = store.NoRowIsZero(err); err != nil {
		return err
	}
	var stopped error
	err = store.Each(tx, func(row *store.Row) error {
		var older segment
		if err := older.scan(row); err != nil {
			return err
		}
		seg.ids.after = older.ids.upTo
		stopped = fn(&seg)
		seg = older
		return stopped
	}, sqlSegments+` AND last_id > ? AND last_id < ? ORDER BY last_id DESC`, projectNo, ids.after, ids.upTo)
	if err != nil || stopped != nil {
		return cmp.Or(err, stopped)
	}
	return fn(&seg)
}

// changedTasks are those of which the segment's index may be wrong.
func changedTasks(tx store.Reader, seg *segment) (c candidates, err error) {
	if seg.changes > 0 {
		c.offsets, err = store.Column[int64](tx, `SELECT task_no - ? FROM task_segment_changes WHERE segment_no = ?`, seg.baseNo, seg.no)
	}
	c.complete = true
	return c, err
}

// subtractChanged takes the changed tasks out of the totals of a label, which must not be a failure group's.
func subtractChanged(tx store.Reader, seg *segment, label string, states map[string]int64) error {
	return store.Each(tx, func(row *store.Row) error {
		var was task.Filter
		err := row.Scan(&was.Name, &was.State, &was.Priority, &was.Queue, &was.Worker)
		if err == nil && slices.Contains(labelsOfTask(&was), label) {
			states[was.State]--
		}
		return err
	}, `SELECT t.name, `+sqlCountedState+`, t.priority, coalesce(t.queue, ''), coalesce(t.worker_name, '')
FROM task_segment_changes t WHERE t.segment_no = ?`, seg.no)
}

// totalsOfLabel is empty if none of the segment's tasks has the label.
func totalsOfLabel(tx store.Reader, seg *segment, label string) (states map[string]int64, err error) {
	var text []byte
	err = tx.QueryRow(`SELECT states FROM task_segment_labels WHERE segment_no = ? AND label = ?`, seg.no, label).Scan(&text)
	if err != nil {
		return nil, store.NoRowIsZero(err)
	}
	err = json.Unmarshal(text, &states)
	return states, err
}

func tasksOfLabel(tx store.Reader, seg *segment, label string, minRuntimeMS int64) (c candidates, err error) {
	var runs []byte
	err = tx.QueryRow(`SELECT slowest FROM task_segment_labels WHERE segment_no = ? AND label = ?`, seg.no, label).Scan(&runs)
	if err != nil {
		return candidates{complete: true}, store.NoRowIsZero(err)
	}
	c.offsets, c.complete = postings.FindRuns(runs, minRuntimeMS)
	return c, nil
}

func tasksOfWord(tx store.Reader, seg *segment, hash uint32) (c candidates, err error) {
	var chunk []byte
	err = tx.QueryRow(`SELECT chunk FROM task_segment_words WHERE segment_no = ? AND last_hash >= ? ORDER BY last_hash LIMIT 1`,
		seg.no, int64(hash)).Scan(&chunk)
	c.offsets, c.complete = postings.FindWord(chunk, hash)
	return c, store.NoRowIsZero(err)
}
