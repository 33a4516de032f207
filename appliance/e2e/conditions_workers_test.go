package e2e

import (
	"slices"
	"strings"
	"testing"
)

func TestAWorkerThatEndsInAShutdownDoesNotHideItsQueue(t *testing.T) {
	r := newCatchAllRig(t)
	m := r.Mint("web")
	r.Abort(r.CeleryWorker(m, "w@vm"))
	r.wantMessages("worker w@vm is offline; queue mail has no worker")

	r.Disconnect(r.CeleryWorker(m, "w@vm"))
	got := r.messages()[1:]
	for _, want := range []string{"Closed: worker w@vm is still offline: it was shut down", "queue mail has no worker"} {
		isInTitle := func(text string) bool {
			title, _, _ := strings.Cut(text, "\n")
			return strings.Contains(title, want)
		}
		if !slices.ContainsFunc(got, isInTitle) {
			t.Errorf("no first line has %q: %q", want, got)
		}
	}
}
