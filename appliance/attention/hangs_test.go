package attention

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
)

func TestTheTitleOfAHangAllowsForAKillInAShutdown(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	running := task.RunningTask{Name: "mail.send", Worker: "web", StartedAt: now.Add(-9 * time.Minute)}
	for name, c := range map[string]struct {
		shutdown *task.Shutdown
		want     string
	}{
		"its worker is online": {nil, "task mail.send seems to hang on worker web: it has been running for 9"},
		"in a shutdown":        {&task.Shutdown{}, "task mail.send hangs or was killed in the shutdown of worker web: it started 9"},
		"with prefetched tasks": {
			&task.Shutdown{Prefetched: 2},
			"task mail.send hangs or was killed in the shutdown of worker web: 2 prefetched tasks wait",
		},
	} {
		title, _ := describeHang(&task.HangingTask{RunningTask: running, Shutdown: c.shutdown}, 1, now)
		if !strings.HasPrefix(title, c.want) {
			t.Errorf("%s: %q, want %q", name, title, c.want)
		}
	}
}
