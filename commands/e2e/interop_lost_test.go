//go:build interop

package e2e

import (
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/commands"
)

func TestInteropTaskOfAKilledWorkerIsLost(t *testing.T) {
	t.Parallel()
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", workerEnv: []string{"INTEROP_EXTENDED=1"}}, true)
	slow := newTask("app.slow", 600)
	r.send(slow)
	r.eventually("the task runs", func() (bool, any) {
		got := r.tasks()[slow.ID]
		return got.State == task.Started && time.Since(got.UpdatedAt.Std()) > 2*time.Second, got // uptimes are whole seconds
	})
	if err := syscall.Kill(-r.worker.cmd.Process.Pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	r.eventually("the server has seen the socket close", func() (bool, any) {
		a := r.showAgent()
		return a.State == "offline", a
	})
	if got := r.tasks()[slow.ID]; got.LostAt != nil {
		t.Fatalf("a closed socket alone has made the task lost: %+v", got)
	}

	r.startWorker()
	r.eventually("the task is lost", func() (bool, any) {
		r.drive(map[string]any{"op": "expire_reports"}, &struct{}{}) // in case the first inspection has timed out
		got := r.tasks()[slow.ID]
		return got.LostAt != nil && got.State == task.Started, got
	})
	r.says(commands.ExitOK, "1 task was lost", "status")
	r.says(commands.ExitOK, `"lost":1`, "tasks count")
	r.says(commands.ExitOK, "acks_late", "bulk-retries start --state lost --dry-run")
	r.says(commands.ExitOK, "acks_late", "tasks explain %s", slow.ID)
	r.says(commands.ExitOK, "completed", "tasks retry %s --args [0] --kwargs {} --wait", slow.ID)
	r.eventually("the retry has run", func() (bool, any) { return len(r.events("task.succeeded")) == 1, r.allExecutions() })
	if reason := *r.tasks()[slow.ID].LostReason; reason != task.WorkerRestarted {
		t.Errorf("lost because %s", reason)
	}
}
