package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"modernc.org/sqlite"

	"signalbox/appliance/kit/fault"
)

// onRollback has fn called, on the connection's goroutine, whenever SQLite rolls the open transaction back, be it by a
// statement or by itself. It is not called for ROLLBACK TO.
func onRollback(c *conn, fn func()) error {
	err := c.sc.Raw(func(dc any) error {
		h, ok := dc.(sqlite.HookRegisterer)
		if !ok {
			return fault.New(fault.Internal, "the driver's connection %T has no rollback hook", dc)
		}
		h.RegisterRollbackHook(fn)
		return nil
	})
	if err != nil {
		return fmt.Errorf("watch for rollbacks: %w", err)
	}
	return nil
}

// maintain runs fn on the writer's connection, between commits and outside any transaction.
func (db *DB) maintain(ctx context.Context, op string, fn func(*conn) error) error {
	return db.writer.send(ctx, db.writer.bg, db.writer.newRequest(op, nil, fn, false))
}

// Slices runs fn in one write transaction after the other until it reports no more, for work like retention that must
// not delay others: a slice goes to the writer only when no caller waits, or once in 32 commits when some always do,
// and shares its commit only with callers that came meanwhile. Each slice must be small (some hundred rows). It stops
// at the first error; what earlier slices did stays. ctx is looked at between slices.
func (db *DB) Slices(ctx context.Context, op string, fn func(*Tx) (more bool, err error)) error {
	for more := true; more; {
		err := db.Upkeep().Update(ctx, op, func(tx *Tx) (err error) {
			more, err = fn(tx)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// vacuumPages is what one slice of Vacuum gives back: 1 MiB.
const vacuumPages = 256

// Vacuum gives pages freed by deletions back to the file system, in slices like those of Slices. The files shrink only when
// the log is emptied, so it reports false if a reader kept it from that.
func (db *DB) Vacuum(ctx context.Context) (shrunk bool, err error) {
	last := int64(-1)
	err = db.Slices(ctx, "vacuum", func(tx *Tx) (bool, error) {
		free, err := vacuumSlice(tx, vacuumPages)
		if err != nil {
			return false, err
		}
		stuck := free == last // a file made by others, without the bookkeeping that giving back needs
		last = free
		return free > 0 && !stuck, nil
	})
	if err != nil {
		return false, err
	}
	return db.emptyLog(ctx)
}

// vacuumSlice returns how many unused pages are left.
func vacuumSlice(tx *Tx, pages int) (left int64, err error) {
	if err := tx.Do(fmt.Sprintf("PRAGMA incremental_vacuum(%d)", pages)); err != nil {
		return 0, err
	}
	return Scalar[int64](tx, "PRAGMA freelist_count")
}

// Space reads how large the database is without its log, and how much of that holds nothing.
func (db *DB) Space(ctx context.Context) (size, free int64, err error) {
	err = db.View(ctx, func(tx Reader) error {
		size, free, err = readSpace(func(query string, into *int64) error { return tx.QueryRow(query).Scan(into) })
		return err
	})
	return size, free, err
}

func readSpace(read func(query string, into *int64) error) (size, free int64, err error) {
	var page, count int64
	err = errors.Join(read("PRAGMA page_size", &page), read("PRAGMA page_count", &count), read("PRAGMA freelist_count", &free))
	if err != nil {
		return 0, 0, fmt.Errorf("size of the database: %w", mapError(err))
	}
	return page * count, page * free, nil
}

// IntegrityCheck reads the database and returns what is wrong with it; an empty list is a sound database. quick leaves
// out the comparison of indexes with their tables. It uses a connection of its own and may take minutes on a large
// file; the log cannot be emptied while it runs. ctx interrupts it.
func (db *DB) IntegrityCheck(ctx context.Context, quick bool) ([]string, error) {
	return checkFile(ctx, db.path, quick)
}

// checkFile reads a database through a connection of its own that cannot write. Damage that keeps the check from going on
// is a finding as well. A disk that has failed is an error, since it says nothing about the file.
func checkFile(ctx context.Context, path string, quick bool) ([]string, error) {
	problems, err := findProblems(ctx, path, quick)
	if isFatal(err) || len(problems) > 0 {
		if f := diagnose(path, err); DiskFailed(f) {
			return nil, f
		}
	}
	if isFatal(err) {
		return append(problems, err.Error()), nil
	}
	return problems, err
}

func findProblems(ctx context.Context, path string, quick bool) (problems []string, err error) {
	c, err := openConn(ctx, path, roleReader)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.close() }()
	check := "PRAGMA integrity_check"
	if quick {
		check = "PRAGMA quick_check"
	}
	problems, err = c.texts(ctx, check)
	problems = slices.DeleteFunc(problems, func(line string) bool { return line == "ok" })
	if err != nil {
		return problems, fmt.Errorf("integrity check: %w", err)
	}
	if err := foreignKeyCheck(ctx, c); err != nil {
		if !fault.Is(err, fault.Invalid) {
			return problems, fmt.Errorf("integrity check: %w", err)
		}
		problems = append(problems, fault.Message(err))
	}
	return problems, nil
}
