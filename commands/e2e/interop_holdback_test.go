//go:build interop

package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

func TestInteropAgentKeepsEventsThatAreHeldBack(t *testing.T) {
	t.Parallel()
	// Over a WebSocket, more events than the agent sends without an acknowledgement; over long-poll, fewer than fit into an upload.
	for transport, n := range map[string]int{overWS: 100, overLongPoll: 20} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			r := newRigOf(t, &rig{transport: transport, tools: findTools(t), engine: "celery", diskBytes: 128 << 20}, true)
			ballast := r.server.fillDisk(8 << 20)
			r.eventually("status says why", func() (bool, any) {
				out, code, _ := r.tryCLI("status")
				return code == cli.ExitDegraded && strings.Contains(string(out), "held back for lack of disk space"), string(out)
			})
			var tasks []celeryTask
			for range n {
				tasks = append(tasks, newTask("app.slow", 0))
			}
			r.send(tasks...)
			r.awaitCelery(tasks)
			if c := r.issue(cli.ExitOK, "cancel-task", "--task-id", "another", "--yes").Command; c.Status != "completed" {
				t.Errorf("a command behind the events: %+v", c)
			}
			seen := r.showAgent().LastSeenAt.Std()
			r.eventually("the agent is heard from", func() (bool, any) {
				a := r.showAgent()
				return a.State == "online" && a.LastSeenAt.Std().After(seen), a
			})
			if stored := r.tasks(); len(stored) > 0 {
				t.Fatalf("%d tasks were stored", len(stored))
			}

			testkit.NoError(t, os.Remove(ballast))
			r.eventually("all events arrive", func() (bool, any) {
				stored := r.tasks()
				for _, sent := range tasks {
					if got := stored[sent.ID]; got.State != task.Success || got.StartedAt == nil || got.ReceivedAt == nil {
						return false, got
					}
				}
				return true, nil
			})
		})
	}
}
