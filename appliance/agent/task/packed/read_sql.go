package packed

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Block is events of one project, by position.
type Block struct {
	No, ProjectNo int64
	Events        []eventblock.Event

	Heads, Payloads []byte // set to write it
}

// OfTask returns the numbers of the blocks that have events of the task.
func OfTask(tx store.Reader, taskNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT block_no FROM event_block_tasks WHERE task_no = ?`, taskNo)
}

// blocksPerSnapshot keeps each snapshot of a check short, so that the write-ahead log can be reset in between.
const blocksPerSnapshot = 16

// Check reads all packed events, and describes the damage that it finds. To SQLite's own check a block is any bytes.
// The database may be from a version without blocks.
func Check(ctx context.Context, db store.Lane) (problems []string, err error) {
	var more bool
	err = db.View(ctx, func(tx store.Reader) error {
		return tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'event_blocks')`).Scan(&more)
	})
	var damaged []int64
	for after := int64(0); more && err == nil; {
		err = db.View(ctx, func(tx store.Reader) error {
			blocks, err := store.Column[int64](tx, `SELECT block_no FROM event_blocks WHERE block_no > ? ORDER BY block_no LIMIT ?`, after, blocksPerSnapshot)
			more = len(blocks) == blocksPerSnapshot
			for _, after = range blocks {
				if _, err := Read(tx, after); IsDamaged(err) {
					damaged = append(damaged, after)
				} else if err != nil {
					return err
				}
			}
			return err
		})
	}
	if len(damaged) > 0 {
		problems = []string{fmt.Sprintf("blocks of compressed task events that cannot be read: %d; the first is block %d", len(damaged), damaged[0])}
	}
	return problems, err
}

// PayloadAt copies the payload of one of the block's events.
func (b *Block) PayloadAt(no int64) []byte {
	i, _ := slices.BinarySearchFunc(b.Events, no, func(e eventblock.Event, no int64) int { return cmp.Compare(e.No, no) })
	return bytes.Clone(b.Events[i].Payload)
}

// ReadHeads returns the events of a block without their payloads.
func ReadHeads(tx store.Reader, no int64) ([]eventblock.Event, error) {
	var heads []byte
	if err := store.NoRowIsZero(tx.QueryRow(`SELECT heads FROM event_blocks WHERE block_no = ?`, no).Scan(&heads)); err != nil {
		return nil, err
	}
	events, err := eventblock.DecodeHeads(heads)
	return events, damageOf(no, err)
}

// Read returns a block with its payloads.
func Read(tx store.Reader, no int64) (*Block, error) {
	b := &Block{No: no}
	err := tx.QueryRow(`SELECT project_no, heads, payloads FROM event_blocks WHERE block_no = ?`, no).Scan(&b.ProjectNo, &b.Heads, &b.Payloads)
	if err = store.NoRowIsZero(err); err != nil {
		return nil, err
	}
	b.Events, err = eventblock.Decode(b.Heads, b.Payloads)
	return b, damageOf(no, err)
}

// damageOf is not fault.Corrupt, which stops the server: the file is sound, and writing to it does no harm.
func damageOf(blockNo int64, err error) error {
	if err == nil {
		return nil
	}
	return fault.Wrap(fault.Internal, err, "read block %d of packed events", blockNo)
}

// IsDamaged reports whether the error is that of a block which cannot be read.
func IsDamaged(err error) bool { return errors.Is(err, eventblock.ErrDamaged) }

// OfSecond returns the numbers of the project's blocks that have events of that second.
func OfSecond(tx store.Reader, projectNo, second int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT block_no FROM event_block_seconds WHERE project_no = ? AND second = ?`, projectNo, second)
}

// NewestSecond is 0 for a project without blocks.
func NewestSecond(tx store.Reader, projectNo int64) (second int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(second), 0) FROM event_block_seconds WHERE project_no = ?`, projectNo)
}

// Oldest finds the project's oldest packed event; zeros when it has none.
func Oldest(tx store.Reader, projectNo int64) (no int64, at time.Time, err error) {
	err = tx.QueryRow(`SELECT block_no, second * 1000000 FROM event_block_seconds WHERE project_no = ? ORDER BY second LIMIT 1`, projectNo).
		Scan(&no, &at)
	return no, at, store.NoRowIsZero(err)
}

const sqlLastBlocksOfTask = `SELECT b.block_no, b.last_second FROM event_block_tasks t CROSS JOIN event_blocks b ON b.block_no = t.block_no
WHERE t.task_no = ? AND t.block_no > ? AND b.last_second >= ? ORDER BY t.block_no DESC`

// EachBlock runs a query for the numbers of blocks, each with a bound, and calls fn once for each block.
func EachBlock(tx store.Reader, fn func(no, bound int64) error, query string, args ...any) error {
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

// EachEvent calls fn for a task's packed events after a position and since a second, the last first, until store.ErrStop.
func EachEvent(tx store.Reader, taskNo, after, since int64, fn func(blockNo int64, e *eventblock.Event) error) error {
	return EachBlock(tx, func(no, _ int64) error {
		events, err := ReadHeads(tx, no)
		for i := range slices.Backward(events) {
			if e := &events[i]; err == nil && e.TaskNo == taskNo && e.No > after && e.Second >= since {
				err = fn(no, e)
			}
		}
		return err
	}, sqlLastBlocksOfTask, taskNo, after, since)
}

// Since returns those events of a task since a time's second that are no longer in the table events, without payloads.
func Since(tx store.Reader, taskNo int64, since time.Time) (events []eventblock.Event, err error) {
	err = EachEvent(tx, taskNo, 0, since.Unix(), func(_ int64, e *eventblock.Event) error {
		events = append(events, *e)
		return nil
	})
	return events, err
}

// CountAfterSnapshot counts the packed events that came after the database which is attached as "snapshot".
func CountAfterSnapshot(tx store.Reader) (n int64, err error) {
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
		events, err := ReadHeads(tx, no)
		n += int64(len(slices.DeleteFunc(events, func(e eventblock.Event) bool { return e.No <= head })))
		return err
	}, `SELECT block_no, first_no, events FROM main.event_blocks WHERE block_no > ?`, head)
	return n, err
}
