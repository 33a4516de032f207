package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// Wipe zeroes the unused space in the pages of the tables, not in those of their indexes. secure_delete overwrites a row where it is,
// but not the copies that SQLite left behind when it moved the row between pages. See "Erasing" in DESIGN.md.
func (db *DB) Wipe(ctx context.Context, tables ...string) error {
	c, err := openConn(ctx, db.path, roleWipe)
	if err != nil {
		return err
	}
	defer func() { _ = c.close() }() // also rolls back
	for _, table := range tables {
		if err := db.wipeTable(ctx, c, table); err != nil {
			return fmt.Errorf("wipe %s: %w", table, mapError(err))
		}
	}
	return nil
}

// wipeTable searches beside the writer, and holds it up only to write what it found.
func (db *DB) wipeTable(ctx context.Context, c *conn, table string) error {
	found := map[uint32][sha256.Size]byte{}
	err := c.transact("BEGIN DEFERRED", func() error {
		return c.eachStalePage(ctx, table, func(no uint32, page, _ []byte) error {
			found[no] = sha256.Sum256(page)
			return nil
		})
	})
	if err != nil || len(found) == 0 {
		return err
	}
	return db.maintain(ctx, "wipe", func(*conn) error {
		db.writer.resets.Add(2)
		return c.transact(sqlBegin, func() error { return c.wipePages(ctx, table, found) })
	})
}

func (c *conn) wipePages(ctx context.Context, table string, found map[uint32][sha256.Size]byte) error {
	for no, sum := range found {
		page, err := c.readPage(no)
		if err != nil {
			return err
		}
		if sha256.Sum256(page) != sum { // it may have moved, and its number may be that of another kind of page
			return c.eachStalePage(ctx, table, func(no uint32, _, clean []byte) error { return c.writePage(no, clean) })
		}
		if _, err := zeroUnused(page); err != nil {
			return err
		}
		if err := c.writePage(no, page); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) transact(begin string, fn func() error) error {
	if err := c.script(begin); err != nil {
		return err
	}
	if err := fn(); err != nil {
		_ = c.script(sqlRollback) // SQLite may have done so itself
		return err
	}
	return c.script(sqlCommit)
}

// eachStalePage walks a table's b-tree and calls fn for the pages whose unused space is not zero.
func (c *conn) eachStalePage(ctx context.Context, table string, fn func(no uint32, page, clean []byte) error) error {
	root, err := c.int64("SELECT rootpage FROM sqlite_schema WHERE type = 'table' AND name = ?", table)
	if err != nil {
		return err
	}
	var clean []byte
	seen := map[uint32]bool{}
	for todo := []uint32{uint32(root)}; len(todo) > 0 && ctx.Err() == nil; todo = todo[1:] {
		no := todo[0]
		page, err := c.readPage(no)
		if err != nil {
			return err
		}
		clean = append(clean[:0], page...)
		children, err := zeroUnused(clean)
		if err != nil || seen[no] {
			return fmt.Errorf("page %d: %w", no, errMalformedPage)
		}
		seen[no], todo = true, append(todo, children...)
		if !bytes.Equal(page, clean) {
			if err := fn(no, page, clean); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// readPage returns nil beyond the end of the file.
func (c *conn) readPage(no uint32) (page []byte, err error) {
	s, err := c.prepare("SELECT (SELECT data FROM sqlite_dbpage WHERE pgno = ?)")
	if err != nil {
		return nil, err
	}
	err = s.s.QueryRowContext(background, no).Scan(&page)
	return page, err
}

func (c *conn) writePage(no uint32, page []byte) error {
	_, err := c.exec("UPDATE sqlite_dbpage SET data = ? WHERE pgno = ?", page, no)
	return err
}

var errMalformedPage = errors.New("not a well-formed b-tree page")

// zeroUnused clears the unallocated region and the freeblocks of a b-tree page, and returns its child pages.
// The layout is that of https://sqlite.org/fileformat2.html#b_tree_pages.
func zeroUnused(page []byte) (children []uint32, err error) {
	const interiorIndex, interiorTable, leafIndex, leafTable = 2, 5, 10, 13
	if len(page) == 0 {
		return nil, errMalformedPage
	}
	u16 := func(at int) int { return int(binary.BigEndian.Uint16(page[at:])) }
	pointers := 8
	switch page[0] {
	case interiorIndex, interiorTable:
		pointers, children = 12, []uint32{binary.BigEndian.Uint32(page[8:])}
	case leafIndex, leafTable:
	default:
		return nil, errMalformedPage
	}
	unallocated, content := pointers+2*u16(3), u16(5)
	if unallocated > content || content > len(page) {
		return nil, errMalformedPage
	}
	for at := pointers; at < unallocated; at += 2 {
		cell := u16(at)
		if cell < content || cell+4 > len(page) {
			return nil, errMalformedPage
		}
		if children != nil {
			children = append(children, binary.BigEndian.Uint32(page[cell:]))
		}
	}
	clear(page[unallocated:content])
	for block, end := u16(1), content; block != 0; block = u16(block) {
		if block < end || block+4 > len(page) {
			return nil, errMalformedPage
		}
		if end = block + u16(block+2); end < block+4 || end > len(page) {
			return nil, errMalformedPage
		}
		for at := pointers; at < unallocated; at += 2 {
			if cell := u16(at); block <= cell && cell < end { // a damaged list of freeblocks must not cost a row
				return nil, errMalformedPage
			}
		}
		clear(page[block+4 : end])
	}
	return children, nil
}

// EmptyLog checkpoints until the write-ahead log is empty, so that no file holds an older version of a page. It reports false if
// a reader was in the way of every attempt. Each holds up the writer, for checkpointBusyTimeout if it fails.
func (db *DB) EmptyLog(ctx context.Context, attempts int) (empty bool, err error) {
	for ; attempts > 0 && !empty && err == nil; attempts-- {
		err = db.maintain(ctx, "empty the log", func(*conn) error {
			err := db.Checkpoint(ctx)
			empty = err == nil && fileSize(db.check.wal) == 0
			return err
		})
	}
	return empty, err
}
