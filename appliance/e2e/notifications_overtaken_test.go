package e2e

import (
	"strings"
	"testing"
	"time"
)

// No run succeeds after the last failure, so its group stays open although the surge is over.
func TestNoAlertFollowsTheAllClearOfASurgeWithoutANewFailure(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	report := r.reporter()
	report(r.ended("charge", "task.failed", 30)...)
	r.pass(2 * time.Minute)
	report(r.ended("charge", "task.succeeded", 30)...)
	r.pass(time.Minute)
	report(append(r.ended("charge", "task.succeeded", 9), r.ended("charge", "task.failed", 1)...)...)
	for range 10 {
		r.pass(2 * time.Minute)
	}
	if got := r.messages(); len(got) != 2 || !strings.Contains(got[1], "Resolved: task charge succeeds again") {
		t.Errorf("the messages are %q", got)
	}
}
