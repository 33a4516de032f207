package attention

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
)

func TestAStallBlamesOnlyAWorkerThatConsumesTheQueue(t *testing.T) {
	now := time.Now()
	silent := &task.Worker{Name: "gpu", OfflineSince: new(now.Add(-15 * time.Minute))}
	for want, q := range map[string]task.StalledQueue{
		"worker web is online, but starts none": {Online: []task.Worker{{Name: "web", Queues: []string{"render"}}}},
		"no online worker starts its tasks":     {Online: []task.Worker{{Name: "web"}}},
		"worker gpu, which may consume it":      {Online: []task.Worker{{Name: "web"}}, Silent: silent},
	} {
		q.Name = "render"
		if got := whyStalled(&q, now); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
