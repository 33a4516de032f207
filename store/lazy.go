package store

import (
	"context"
	"slices"
	"strings"
	"time"
)

// MaxLazyAge is how long lazy writes wait in memory while more of them come, and so how much of them a crash takes.
const MaxLazyAge = 3 * time.Minute

// These bound the lazy writes that wait, and with them the work that an Update can find ahead of itself.
const (
	maxLazyWrites = 512
	maxLazyBytes  = 256 << 10
)

// Lazy is the lane for reports that mostly repeat the last one, like heartbeats. Its
// transactions are like any other, except that Tx.Refresh and Tx.ExecLazily write to memory. A transaction that changes nothing
// else does not touch the disk. What waits in memory is stored before the next plain Update, with the next change of a
// row, after MaxLazyAge, and by Close.
func (db *DB) Lazy() LazyLane { return LazyLane{db} }

// LazyLane is what DB.Lazy returns.
type LazyLane struct{ db *DB }

// Update is DB.Update in this lane.
func (l LazyLane) Update(ctx context.Context, op string, fn func(*Tx) error) error {
	w := l.db.writer
	return w.send(ctx, w.queue, w.newRequest(op, fn, nil, true))
}

// View is DB.View.
func (l LazyLane) View(ctx context.Context, fn func(Reader) error) error { return l.db.View(ctx, fn) }

// Defer is DB.Defer in this lane.
func (l LazyLane) Defer(op string, delay time.Duration, fn func(*Tx) error) Deferred {
	return l.db.writer.enqueue(&request{op: op, fn: fn, delay: delay, isLazy: true})
}

// Refresher sets one column of the rows that meet a condition. Queries must read that column as
// latest('table.column', rowid, column), which gives the value that waits in memory, or else the stored one.
type Refresher struct {
	column string // with its table
	update string // of the rows that meet the condition
	find   string // the same rows
	store  string // one value that waited
}

// NewRefresher makes a Refresher. The condition numbers its parameters from ?2. The columns in copies get the value too, once it is
// stored.
func NewRefresher(table, column, condition string, copies ...string) *Refresher {
	set := "UPDATE " + table + " SET " + strings.Join(append([]string{column}, copies...), " = ?1, ") + " = ?1 WHERE "
	return &Refresher{
		column: table + "." + column,
		update: set + condition,
		find:   "SELECT rowid, " + column + " FROM " + table + " WHERE " + condition,
		store:  set + "rowid = ?2 AND " + column + " IS ?3",
	}
}

// Refresh sets the column to value, which is a time, an int64 or a string, and reports whether a row met the condition.
func (tx *Tx) Refresh(r *Refresher, value any, args ...any) (found bool, err error) {
	args = tx.bind(append([]any{value}, args...))
	if !tx.isLazy {
		res, err := tx.Exec(r.update, args...)
		return res.RowsAffected() > 0, err
	}
	err = Each(tx, func(row *Row) error {
		v := lazyValue{by: r, value: args[0]}
		if err := row.Scan(&v.row, &v.over); err != nil {
			return err
		}
		found, tx.lazyValues = true, append(tx.lazyValues, v)
		return nil
	}, r.find, args...)
	return found, err
}

// ExecLazily is Exec for a statement that may wait in memory. No query sees its effect meanwhile; an Update makes sure of it.
// It replaces one that still waits under the same key, which must be comparable.
func (tx *Tx) ExecLazily(key any, query string, args ...any) error {
	if !tx.isLazy {
		return tx.Do(query, args...)
	}
	before := tx.bytes
	args = slices.Clone(tx.bind(args))
	tx.lazyStatements = append(tx.lazyStatements, lazyStatement{key: key, query: query, args: args, bytes: tx.bytes - before})
	return tx.usable()
}
