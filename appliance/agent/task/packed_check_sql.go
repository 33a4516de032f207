package task

import (
	"context"
	"fmt"

	"signalbox/store"
)

// blocksPerSnapshot keeps each snapshot of a check short, so that the write-ahead log can be reset in between.
const blocksPerSnapshot = 16

// CheckBlocks reads all packed events, and describes the damage that it finds. To SQLite's own check a block is any bytes.
// The database may be from a version without blocks.
func CheckBlocks(ctx context.Context, db store.Lane) (problems []string, err error) {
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
				if _, err := readBlock(tx, after); isDamaged(err) {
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
