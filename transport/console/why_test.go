package console

import (
	"slices"
	"testing"
)

func TestAJobSaysOnceThatItsDaemonIsOffline(t *testing.T) {
	const (
		waits = "The job waits for a daemon that is offline."
		named = "Daemon attic is offline, last seen 2026-01-02T03:04:05Z."
		held  = "Command ASSIGN_JOB for daemon attic is not sent: The daemon is offline: nothing is sent, and no attempt is spent."
		other = "The disk is offline (backend_unavailable)."
	)
	for _, c := range []struct {
		summary     string
		story, want []string
	}{
		{waits, []string{"daemon attic is offline.", held, other, named}, []string{named, other}},
		{"The job is held.", []string{"daemon attic: the daemon went offline before it answered (unavailable).", held, named}, []string{"The job is held.", named}},
		{waits, []string{held}, []string{waits, held}},
	} {
		w := why{Summary: c.summary, Story: c.story}
		w.sayOfflineOnce()
		if got := append([]string{w.Summary}, w.Story...); !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
