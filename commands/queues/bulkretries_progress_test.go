package queues

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestOutcomeCountsRetriesThatFailedAgain(t *testing.T) {
	got := bulkOutcome(&shape.BulkRetry{BulkOutcomes: shape.BulkOutcomes{Succeeded: 490, FailedAgain: 12, StillRunning: 3, Unknown: 1}})
	if got != "490 succeeded, 12 failed again, 3 still running, 1 unknown" {
		t.Error(got)
	}
}
