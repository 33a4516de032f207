package store

import (
	"fmt"
	"slices"
	"testing"

	"signalbox/appliance/kit/fault"
)

func TestManyRowsKeepTheirOrderAndShareValues(t *testing.T) {
	t.Parallel()
	db := openTest(t, nil)
	var names []string
	for i := range 150 {
		names = append(names, fmt.Sprint(i))
	}
	name := func(args []any, s string) []any { return append(args, s) }
	mustUpdate(t, db, func(tx *Tx) error {
		var sizes []int
		err := ExecMany(tx, NewInsert("items", "at, data, name", 2, ""), []any{7, []byte("d")}, names, name, func(chunk []string, res Result) error {
			if sizes = append(sizes, len(chunk)); res.RowsAffected() != int64(len(chunk)) {
				t.Errorf("a chunk of %d stored %d rows", len(chunk), res.RowsAffected())
			}
			return nil
		})
		if want := []int{64, 64, 16, 4, 1, 1}; !slices.Equal(sizes, want) || tx.rows != len(names) {
			t.Errorf("chunks of %v, counted as %d rows; want %v", sizes, tx.rows, want)
		}
		return err
	})
	if got := itemNames(t, db); !slices.Equal(got, names) {
		t.Errorf("stored %v", got)
	}

	var found []string
	find := NewMany("SELECT name FROM (SELECT ? AS wanted) CROSS JOIN (", 1, ") CROSS JOIN items ON name = column1 AND at = wanted AND data = x'64'")
	err := db.View(t.Context(), func(tx Reader) error {
		return QueryMany(tx, find, []any{7}, append([]string{"none"}, names...), name, func(row *Row) error {
			found = append(found, "")
			return row.Scan(&found[len(found)-1])
		})
	})
	if err != nil || !slices.Equal(found, names) {
		t.Errorf("found %v, %v", found, err)
	}
}

func TestManyRowsStopAtAnError(t *testing.T) {
	t.Parallel()
	db := openTest(t, nil)
	err := db.Update(t.Context(), "test", func(tx *Tx) error {
		return ExecMany(tx, NewInsert("items", "name", 0, ""), nil, []any{"a", nil, "c", "d", "e"},
			func(args []any, name any) []any { return append(args, name) }, nil)
	})
	if got := itemNames(t, db); !fault.Is(err, fault.Invalid) || len(got) > 0 {
		t.Errorf("stored %v, %v", got, err)
	}
}
