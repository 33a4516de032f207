package store

import (
	"slices"
	"strconv"
	"strings"
)

// rowsAtOnce are the sizes of a Many, largest first. They are few, because each is a prepared statement.
var rowsAtOnce = [...]int{64, 16, 4, 1}

// Many is a statement with a list of VALUES, for any number of rows. Opening table and indexes, the row of sqlite_sequence and the
// lists of the checks cost about as much as a row, and are paid once for each statement.
type Many struct{ texts [len(rowsAtOnce)]string }

// NewMany takes what stands before VALUES, the number of parameters in a row, and what follows the last row. Parameters in
// head are shared by all rows; tail has none.
func NewMany(head string, columns int, tail string) *Many {
	return newMany(head, "?"+strings.Repeat(", ?", columns-1), tail)
}

// NewInsert is a Many that inserts the columns, which are separated by commas. The first of them, as many as shared, have the
// same values in all rows: binding is a tenth of the cost of an insert.
func NewInsert(table, columns string, shared int, tail string) *Many {
	row := slices.Repeat([]string{"?"}, strings.Count(columns, ",")+1)
	for i := range shared {
		row[i] += strconv.Itoa(i + 1)
	}
	return newMany("INSERT INTO "+table+" ("+columns+")", strings.Join(row, ", "), tail)
}

func newMany(head, row, tail string) *Many {
	m := &Many{}
	for i, n := range rowsAtOnce {
		m.texts[i] = head + " VALUES" + strings.Repeat(", ("+row+")", n)[1:] + tail
	}
	return m
}

// Texts returns the statement in each of its sizes.
func (m *Many) Texts() []string { return m.texts[:] }

// inChunks calls run with a text and its arguments until all rows were in one, in their order. values appends a row's
// parameters.
func inChunks[T any](m *Many, shared []any, rows []T, values func([]any, T) []any, run func(chunk []T, text string, args []any) error) error {
	args := shared[:len(shared):len(shared)]
	for i, n := range rowsAtOnce {
		for ; len(rows) >= n; rows = rows[n:] {
			args = args[:len(shared)]
			for j, row := range rows[:n] {
				if args = values(args, row); j == 0 {
					args = slices.Grow(args, (n-1)*(len(args)-len(shared)))
				}
			}
			if err := run(rows[:n], m.texts[i], args); err != nil {
				return err
			}
		}
	}
	return nil
}

// ExecMany runs the statement for all rows, in their order. done, unless nil, follows each chunk.
func ExecMany[T any](tx *Tx, m *Many, shared []any, rows []T, values func([]any, T) []any, done func([]T, Result) error) error {
	return inChunks(m, shared, rows, values, func(chunk []T, text string, args []any) error {
		res, err := tx.Exec(text, args...)
		if err != nil {
			return err
		}
		if tx.CountRows(len(chunk) - 1); done == nil {
			return nil
		}
		return done(chunk, res)
	})
}

// QueryMany runs the statement for all rows, and calls fn for each row of the results.
func QueryMany[T any](tx Reader, m *Many, shared []any, rows []T, values func([]any, T) []any, fn func(*Row) error) error {
	return inChunks(m, shared, rows, values, func(_ []T, text string, args []any) error { return Each(tx, fn, text, args...) })
}
