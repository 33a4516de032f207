package store

import (
	"database/sql"

	"signalbox/appliance/fault"
)

// ErrNoRow is what Row.Scan returns when there is no row: a NotFound.
var ErrNoRow = mapError(sql.ErrNoRows)

// Scanner is one row of a query: *Row or *Rows.
type Scanner interface{ Scan(dest ...any) error }

// Each calls fn for every row of a query, until fn fails.
func Each(tx Reader, fn func(Scanner) error, query string, args ...any) error {
	rows, err := tx.Query(query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := fn(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// All returns what scan makes of every row of a query; nil for no rows.
func All[T any](tx Reader, scan func(Scanner) (T, error), query string, args ...any) ([]T, error) {
	var out []T
	err := Each(tx, func(row Scanner) error {
		v, err := scan(row)
		out = append(out, v)
		return err
	}, query, args...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Column is All for a query of one column.
func Column[T any](tx Reader, query string, args ...any) ([]T, error) {
	return All(tx, func(row Scanner) (v T, err error) {
		err = row.Scan(&v)
		return v, err
	}, query, args...)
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
