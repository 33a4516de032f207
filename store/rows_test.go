package store

import (
	"reflect"
	"testing"
)

func TestRowsAreCollected(t *testing.T) {
	t.Parallel()
	const values = "SELECT value FROM json_each(?)"
	scan := func(row *Row) (n int, err error) {
		err = row.Scan(&n)
		return n, err
	}
	mustUpdate(t, openTest(t, nil), func(tx *Tx) error {
		for _, c := range []struct {
			name, query, arg string
			all, list        []int // list is nil after an error
		}{
			{"rows", values, "[3, 1]", []int{3, 1}, []int{3, 1}},
			{"none", values, "[]", nil, []int{}},
			{"a scan fails", values, `[1, "x", 2]`, nil, nil},
			{"a later step fails", "SELECT json(value) FROM json_each(?)", `["1", "{"]`, nil, nil},
			{"the query fails", "SELECT ? FROM nowhere", "", nil, nil},
		} {
			check := func(fn string, got, want []int, err error) {
				if !reflect.DeepEqual(got, want) || (err != nil) != (c.list == nil) || len(tx.open) > 0 {
					t.Errorf("%s: %s = %#v, %v with %d queries open", c.name, fn, got, err, len(tx.open))
				}
			}
			got, err := All(tx, scan, c.query, c.arg)
			check("All", got, c.all, err)
			got, err = Column[int](tx, c.query, c.arg)
			check("Column", got, c.all, err)
			got, err = List(tx, scan, c.query, c.arg)
			check("List", got, c.list, err)
		}
		return nil
	})
}

func TestEachStops(t *testing.T) {
	t.Parallel()
	mustUpdate(t, openTest(t, nil), func(tx *Tx) error {
		calls := 0
		err := Each(tx, func(*Row) error { calls++; return ErrStop }, "VALUES (1), (2)")
		if calls != 1 || len(tx.open) > 0 {
			t.Errorf("%d calls, %d queries open", calls, len(tx.open))
		}
		return err
	})
}

func TestEachAllocatesNoMoreThanALoop(t *testing.T) {
	const query = "VALUES (1), (2), (3), (4)"
	mustUpdate(t, openTest(t, nil), func(tx *Tx) (err error) {
		var n int64
		loop := testing.AllocsPerRun(100, func() {
			rows, _ := tx.Query(query)
			for rows.Next() {
				_ = rows.Scan(&n)
			}
		})
		each := testing.AllocsPerRun(100, func() { err = Each(tx, func(row *Row) error { return row.Scan(&n) }, query) })
		if each > loop {
			t.Errorf("Each allocates %v times, a loop %v", each, loop)
		}
		return err
	})
}
