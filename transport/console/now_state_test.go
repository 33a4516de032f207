package console

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestAQueueThatStillMovesIsNotMarkedStalled(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]string{"": "stalled", "falling_behind": "behind"} {
		if got := concernState(shape.Concern{Trigger: "queue_stalled", Reason: reason}); got != want {
			t.Errorf("reason %q: %q, want %q", reason, got, want)
		}
	}
}
