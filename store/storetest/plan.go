package storetest

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/store"
)

// Plan returns the steps by which SQLite would run a statement.
func Plan(t testing.TB, db *store.DB, statement string) (steps []string) {
	t.Helper()
	err := db.View(t.Context(), func(tx store.Reader) (err error) {
		steps, err = store.All(tx, func(row *store.Row) (detail string, err error) {
			var id, parent, unused int
			err = row.Scan(&id, &parent, &unused, &detail)
			return detail, err
		}, "EXPLAIN QUERY PLAN "+statement, make([]any, parameters(statement))...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return steps
}

// Indexed fails unless the plan of a statement names each of the texts, and neither sorts nor scans a table without an index.
func Indexed(t testing.TB, db *store.DB, statement string, texts ...string) {
	t.Helper()
	steps := Plan(t, db, statement)
	plan := strings.Join(steps, "; ")
	for _, text := range texts {
		if !strings.Contains(plan, text) {
			t.Errorf("plan %s\nlacks %s", plan, text)
		}
	}
	for _, step := range steps {
		if strings.Contains(step, "TEMP B-TREE") || strings.HasPrefix(step, "SCAN") && !strings.Contains(step, "INDEX") {
			t.Errorf("plan %s\nhas %s", plan, step)
		}
	}
}

// parameters is enough arguments for a statement.
func parameters(statement string) int {
	n := 0
	for i := 1; strings.Contains(statement, fmt.Sprintf("?%d", i)); i++ {
		n = i
	}
	return max(n, strings.Count(statement, "?"))
}
