package store

import "strings"

// Where collects the conditions of a query with their arguments.
type Where struct {
	conds []string
	Args  []any
}

// And adds a condition.
func (w *Where) And(cond string, args ...any) {
	w.conds = append(w.conds, cond)
	w.Args = append(w.Args, args...)
}

// Equal adds a condition unless the value is empty.
func (w *Where) Equal(column, value string) {
	if value != "" {
		w.And(column+" = ?", value)
	}
}

// Text returns the statement with its conditions.
func (w *Where) Text(head string) string {
	if len(w.conds) == 0 {
		return head
	}
	return head + " WHERE " + strings.Join(w.conds, " AND ")
}
