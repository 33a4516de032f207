package api

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/transport/api/bind"
)

// hasProblemAt reports whether a field whose name has the prefix was rejected.
func hasProblemAt(k *checks, prefix string) bool {
	return slices.ContainsFunc(k.Problems, func(p bind.Problem) bool { return strings.HasPrefix(p.Field, prefix) })
}

// arrangeRuleProblems keeps the released form of errors: give_up comes last, and the fields inside select and give_up lack "rule.".
func arrangeRuleProblems(k *checks) {
	rank := func(p bind.Problem) int {
		return strings.Count(p.Field, "rule.give_up") + strings.Count(p.Field, "rule.give_up.ratio")
	}
	slices.SortStableFunc(k.Problems, func(p, q bind.Problem) int { return cmp.Compare(rank(p), rank(q)) })
	for i, p := range k.Problems {
		if strings.HasPrefix(p.Field, "rule.select.") || strings.HasPrefix(p.Field, "rule.give_up.") {
			k.Problems[i].Field = strings.TrimPrefix(p.Field, "rule.")
		}
	}
}
