package shape

import (
	"cmp"
	"slices"
)

// verdictLabels has the words that people read for the verdicts of content and of a policy's items, where the API has others.
var verdictLabels = map[string]string{
	"rotten":   "corrupt",
	"unread":   "unverified",
	"unproven": "unverified",
	"met":      "done",
	"unmet":    "blocked",
}

// PolicyVerdicts lists the verdicts of a policy's items, the worst first.
func PolicyVerdicts() []string { return []string{"unmet", "due", "waiting", "met"} }

// VerdictLabel is the name that users see for a verdict or for the kind of a finding.
func VerdictLabel(value string) string { return cmp.Or(verdictLabels[value], value) }

// VerdictLabels names the verdicts in their order, with each name once.
func VerdictLabels(values []string) (labels []string) {
	for _, value := range values {
		if label := VerdictLabel(value); !slices.Contains(labels, label) {
			labels = append(labels, label)
		}
	}
	return labels
}

// VerdictValues returns all values that a name stands for. Any other word stands for itself.
func VerdictValues(word string) (values []string) {
	for value, label := range verdictLabels {
		if label == word {
			values = append(values, value)
		}
	}
	if len(values) == 0 {
		return []string{word}
	}
	slices.Sort(values)
	return values
}

// CountVerdict adds up the counts of the values that a name stands for.
func CountVerdict(counts map[string]int, word string) (n int) {
	for _, value := range VerdictValues(word) {
		n += counts[value]
	}
	return n
}

// Label is the verdict as users see it.
func (c Content) Label() string { return VerdictLabel(c.Verdict) }

// Label is the verdict as users see it.
func (d PolicyDecision) Label() string { return VerdictLabel(d.Verdict) }
