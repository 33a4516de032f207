package store

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/fault"
)

// A query's arguments go through the driver.
func TestExecBindsAsAQueryDoes(t *testing.T) {
	t.Parallel()
	type word string
	const spelled = "typeof(?1) || ' ' || hex(?1)"
	mustUpdate(t, openTest(t, nil), func(tx *Tx) error {
		for _, arg := range []any{nil, 0, int64(-1 << 63), uint8(7), true, false, 1.5, "", "a\x00é", word("w"), strings.Repeat("x", 1<<17),
			[]byte(nil), []byte{}, []byte{0, 1}, (*string)(nil), new("p"), new(int64(3)), sql.NullString{}, sql.NullInt64{Int64: 4, Valid: true},
			uuid.UUID{1}, uuid.NullUUID{}, time.Time{}, time.Unix(5, 0), time.Second} {
			res, err := tx.Exec("INSERT INTO items(name, data) VALUES("+spelled+", ?2) RETURNING id", arg, []byte("behind"))
			if err != nil {
				return fmt.Errorf("%T: %w", arg, err)
			}
			var got, want, behind string
			err = tx.QueryRow("SELECT name, "+spelled+", data FROM items WHERE id = ?2", arg, res.LastInsertID()).Scan(&got, &want, &behind)
			if err != nil || got != want || behind != "behind" || res.RowsAffected() != 1 {
				t.Errorf("%T: %.40q, want %.40q; %q, %v", arg, got, want, behind, err)
			}
		}
		return nil
	})
}

func TestExecGoesOnAfterMistakes(t *testing.T) {
	t.Parallel()
	const add = "INSERT INTO items(name) VALUES(?)"
	db := openTest(t, nil)
	mustUpdate(t, db, func(tx *Tx) error {
		for _, c := range []struct {
			text string
			args []any
			code fault.Code
			says string
		}{
			{add, []any{nil}, fault.Invalid, "items.name"},
			{add, nil, fault.Internal, "missing argument"},
			{add, []any{struct{}{}}, fault.Internal, "argument 1"},
			{"INSERT INTO nowhere VALUES(1)", nil, fault.Internal, "no such table"},
		} {
			if _, err := tx.Exec(c.text, c.args...); !fault.Is(err, c.code) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s %v: %v", c.text, c.args, err)
			}
		}
		for i := range maxStatements + 10 {
			if _, err := tx.Exec(fmt.Sprint("SELECT ", i)); err != nil {
				return err
			}
		}
		if n := len(tx.direct.stmts); n > maxStatements {
			t.Errorf("%d statements kept", n)
		}
		_, err := tx.Exec(add+"; INSERT INTO items(name) VALUES('second')", "first")
		return err
	})
	if got := fmt.Sprint(itemNames(t, db)); got != "[first second]" {
		t.Errorf("stored %s", got)
	}
}
