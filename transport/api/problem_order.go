package api

import (
	"slices"

	"signalbox/transport/api/bind"
)

// reportLast moves the problems of these fields to the end, in this order. The first problem is the error's message, so a
// handler that adds its own must not change which one that is.
func (k *checks) reportLast(fields ...string) {
	slices.SortStableFunc(k.Problems, func(a, b bind.Problem) int { return slices.Index(fields, a.Field) - slices.Index(fields, b.Field) })
}

// getSearch is get for the lists of commands and events, whose released errors mention partial only if nothing else is wrong.
func (d deferred[T]) getSearch() (T, error) {
	q, checks := d.decode()
	if len(checks.Problems) > 1 {
		checks.Problems = slices.DeleteFunc(checks.Problems, func(p bind.Problem) bool { return p.Field == "partial" })
	}
	return q, checks.err()
}
