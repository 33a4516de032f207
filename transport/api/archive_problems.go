package api

import (
	"slices"
	"strings"

	"signalbox/transport/api/bind"
)

// hasProblemAt reports whether a field whose name has the prefix was rejected.
func hasProblemAt(k *checks, prefix string) bool {
	return slices.ContainsFunc(k.Problems, func(p bind.Problem) bool { return strings.HasPrefix(p.Field, prefix) })
}

// shortenRuleFields names the fields inside select and give_up as the service does, without "rule.".
func shortenRuleFields(k *checks) {
	for i, p := range k.Problems {
		if strings.HasPrefix(p.Field, "rule.select.") || strings.HasPrefix(p.Field, "rule.give_up.") {
			k.Problems[i].Field = strings.TrimPrefix(p.Field, "rule.")
		}
	}
}
