package task

import (
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// readHeads returns the events of a block without their payloads.
func readHeads(tx store.Reader, no int64) ([]eventblock.Event, error) {
	var heads []byte
	if err := store.NoRowIsZero(tx.QueryRow(`SELECT heads FROM event_blocks WHERE block_no = ?`, no).Scan(&heads)); err != nil {
		return nil, err
	}
	events, err := eventblock.DecodeHeads(heads)
	return events, damageOf(no, err)
}

func readBlock(tx store.Reader, no int64) (*block, error) {
	b := &block{no: no}
	err := tx.QueryRow(`SELECT project_no, heads, payloads FROM event_blocks WHERE block_no = ?`, no).Scan(&b.projectNo, &b.heads, &b.payloads)
	if err = store.NoRowIsZero(err); err != nil {
		return nil, err
	}
	b.events, err = eventblock.Decode(b.heads, b.payloads)
	return b, damageOf(no, err)
}

// damageOf is not fault.Corrupt, which stops the server: the file is sound, and writing to it does no harm.
func damageOf(blockNo int64, err error) error {
	if err == nil {
		return nil
	}
	return fault.Wrap(fault.Internal, err, "read block %d of packed events", blockNo)
}

func isDamaged(err error) bool { return errors.Is(err, eventblock.ErrDamaged) }

func projectID(tx store.Reader, no int64) (id uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT id FROM projects WHERE project_no = ?`, no).Scan(&id)
	return id, err
}

func agentID(tx store.Reader, no int64) (id uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT id FROM agents WHERE agent_no = ?`, no).Scan(&id)
	return id, err
}

func blocksOfSecond(tx store.Reader, projectNo, second int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT block_no FROM event_block_seconds WHERE project_no = ? AND second = ?`, projectNo, second)
}

// newestPackedSecond is 0 for a project without blocks.
func newestPackedSecond(tx store.Reader, projectNo int64) (second int64, err error) {
	err = tx.QueryRow(`SELECT coalesce(max(second), 0) FROM event_block_seconds WHERE project_no = ?`, projectNo).Scan(&second)
	return second, err
}

// oldestBlock finds the project's oldest packed event; zeros when it has none.
func oldestBlock(tx store.Reader, projectNo int64) (no int64, at time.Time, err error) {
	err = tx.QueryRow(`SELECT block_no, second * 1000000 FROM event_block_seconds WHERE project_no = ? ORDER BY second LIMIT 1`, projectNo).
		Scan(&no, &at)
	return no, at, store.NoRowIsZero(err)
}

const (
	sqlBlocksAfter = `SELECT block_no, first_no FROM event_blocks WHERE project_no = ? AND block_no > ? ORDER BY block_no`

	// Both give a second that no event in this block or a following one is after.
	sqlBlocksByTime = `SELECT block_no, second FROM event_block_seconds WHERE project_no = ? AND second BETWEEN ? AND ? ORDER BY second DESC`
	sqlBlocksOfTask = `SELECT b.block_no, b.last_second FROM event_block_tasks t CROSS JOIN event_blocks b ON b.block_no = t.block_no
WHERE t.task_no = ? AND b.last_second >= ? AND b.first_second <= ? ORDER BY b.last_second DESC`

	sqlLastBlocksOfTask = `SELECT b.block_no, b.last_second FROM event_block_tasks t CROSS JOIN event_blocks b ON b.block_no = t.block_no
WHERE t.task_no = ? AND t.block_no > ? AND b.last_second >= ? ORDER BY t.block_no DESC`
)

// eachBlock runs one of the statements above, and calls fn once for each block.
func eachBlock(tx store.Reader, fn func(no, bound int64) error, query string, args ...any) error {
	seen := map[int64]bool{}
	return store.Each(tx, func(row *store.Row) error {
		var no, bound int64
		if err := row.Scan(&no, &bound); err != nil || seen[no] {
			return err
		}
		seen[no] = true
		return fn(no, bound)
	}, query, args...)
}

// eachPacked calls fn for a task's packed events after a position and since a second, the last first, until store.ErrStop.
func eachPacked(tx store.Reader, taskNo, after, since int64, fn func(blockNo int64, e *eventblock.Event) error) error {
	return eachBlock(tx, func(no, _ int64) error {
		events, err := readHeads(tx, no)
		for i := range slices.Backward(events) {
			if e := &events[i]; err == nil && e.TaskNo == taskNo && e.No > after && e.Second >= since {
				err = fn(no, e)
			}
		}
		return err
	}, sqlLastBlocksOfTask, taskNo, after, since)
}

// PackedSince returns those events of a task since a time's second that are no longer in the table events, without payloads.
func PackedSince(tx store.Reader, taskNo int64, since time.Time) (events []eventblock.Event, err error) {
	err = eachPacked(tx, taskNo, 0, since.Unix(), func(_ int64, e *eventblock.Event) error {
		events = append(events, *e)
		return nil
	})
	return events, err
}

// hasFewEvents reports whether a task has at most fewRows events.
func hasFewEvents(tx store.Reader, taskNo int64) (bool, error) {
	var packed int
	err := tx.QueryRow(`SELECT coalesce(sum(events), 0) FROM (SELECT events FROM event_block_tasks WHERE task_no = ? LIMIT ?)`,
		taskNo, fewRows+1).Scan(&packed)
	if err != nil || packed > fewRows {
		return false, err
	}
	return store.AtMost(tx, fewRows-packed, `SELECT 1 FROM events WHERE task_no = ?`, taskNo)
}

// PackedAfterSnapshot counts the packed events that came after the database which is attached as "snapshot".
func PackedAfterSnapshot(tx store.Reader) (n int64, err error) {
	var head int64
	var packs bool
	err = tx.QueryRow(`SELECT coalesce((SELECT seq FROM snapshot.sqlite_sequence WHERE name = 'events'), 0),
EXISTS (SELECT 1 FROM main.sqlite_schema WHERE name = 'event_blocks')`).Scan(&head, &packs)
	if err != nil || !packs {
		return 0, err
	}
	err = store.Each(tx, func(row *store.Row) error {
		var no, first, count int64
		if err := row.Scan(&no, &first, &count); err != nil || first > head {
			n += count
			return err
		}
		events, err := readHeads(tx, no)
		n += int64(len(slices.DeleteFunc(events, func(e eventblock.Event) bool { return e.No <= head })))
		return err
	}, `SELECT block_no, first_no, events FROM main.event_blocks WHERE block_no > ?`, head)
	return n, err
}
