package proposal

import (
	"strings"
	"testing"
)

func TestARetryOfSeveralTasksIsNotHeadedAsFailed(t *testing.T) {
	for want, plan := range map[string]Plan{
		"State: incomplete.": {Action: BulkRetry, IDs: []string{"a", "b"}},
		"State: failed.":     {Action: Retry, IDs: []string{"a"}},
	} {
		if got := new(Service).card(&Proposal{Plan: plan, State: Failed}).Headline; !strings.HasSuffix(got, want) {
			t.Errorf("headline %q, want %q", got, want)
		}
	}
}
