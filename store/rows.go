package store

import (
	"database/sql"
	"errors"

	"signalbox/appliance/kit/fault"
)

// ErrNoRow is what Row.Scan returns when there is no row: a NotFound.
var ErrNoRow = mapError(sql.ErrNoRows)

// ErrStop is what the function of an Each returns to skip the remaining rows without an error.
var ErrStop = errors.New("no more rows wanted")

// Each calls fn for every row of a query, until fn fails. The query has ended when it returns.
func Each(tx Reader, fn func(*Row) error, query string, args ...any) error {
	rows, err := tx.Query(query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	rows.row = Row{rows: rows, each: true}
	for rows.Next() {
		if err := fn(&rows.row); errors.Is(err, ErrStop) {
			return rows.Close()
		} else if err != nil {
			return err
		}
	}
	return rows.Err()
}

// All returns what scan makes of every row of a query; nil for no rows.
func All[T any](tx Reader, scan func(*Row) (T, error), query string, args ...any) ([]T, error) {
	var out []T
	err := Each(tx, func(row *Row) error {
		v, err := scan(row)
		out = append(out, v)
		return err
	}, query, args...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// List is All for a result that is shown as JSON: no rows are an empty list, not nil.
func List[T any](tx Reader, scan func(*Row) (T, error), query string, args ...any) ([]T, error) {
	out, err := All(tx, scan, query, args...)
	if out == nil && err == nil {
		out = []T{}
	}
	return out, err
}

// Column is All for a query of one column.
func Column[T any](tx Reader, query string, args ...any) ([]T, error) {
	return All(tx, func(row *Row) (v T, err error) {
		err = row.Scan(&v)
		return v, err
	}, query, args...)
}

// Scalar returns the value of a query for one row of one column; ErrNoRow if there is none.
func Scalar[T any](tx Reader, query string, args ...any) (v T, err error) {
	err = tx.QueryRow(query, args...).Scan(&v)
	return v, err
}

// AtMost reports whether a query has no more than n rows, and reads no more than it must to tell.
func AtMost(tx Reader, n int, query string, args ...any) (few bool, err error) {
	return Scalar[bool](tx, `SELECT NOT EXISTS (`+query+` LIMIT 1 OFFSET ?)`, append(args, n)...)
}

// Found turns the NotFound of a query for one row into false.
func Found(err error) (bool, error) {
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// NoRowIsZero turns NotFound into nothing at all.
func NoRowIsZero(err error) error {
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
