package queues

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestProgressCountsRetriesThatFailedAgain(t *testing.T) {
	got := bulkProgress(&shape.BulkRetry{Total: 503, Completed: 503, Succeeded: 490, FailedAgain: 12})
	if got != "503 of 503 retried (490 succeeded, 12 failed again, 1 without a result)" {
		t.Errorf("got %q", got)
	}
}
