//go:build interop

package e2e

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/commands/cli"
)

// newLossRig has a lone worker, a rule that retries lost tasks, and notifications of failures.
func newLossRig(t *testing.T) *rig {
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", concurrency: 3, workerEnv: []string{"INTEROP_EXTENDED=1"}}, true)
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hook.Close)
	r.notifyChannel("ops", "webhook", map[string]any{"url": hook.URL})
	r.says(cli.ExitOK, "failures", "notifications rules create failures --trigger task_failed --channel ops")
	r.says(cli.ExitOK, "again", "rules create again --trigger task_lost --action retry --backoff 1s --channel ops")
	return r
}

// begin sends tasks, and waits until they are older than any later process.
func (r *rig) begin(tasks ...celeryTask) {
	r.send(tasks...)
	for _, sent := range tasks {
		r.eventually("the task runs", func() (bool, any) {
			got := r.tasks()[sent.ID]
			return got.State == task.Started && time.Since(got.UpdatedAt.Std()) > 2*time.Second, got // uptimes are whole seconds
		})
	}
}

// awaitVerdict waits until the server no longer takes the task for running.
func (r *rig) awaitVerdict(sent celeryTask, want string) {
	r.t.Helper()
	var state string
	r.within(2*patience, "a verdict on the task", func() (bool, any) {
		r.drive(map[string]any{"op": "expire_reports"}, &struct{}{})
		got := r.tasks()[sent.ID]
		state = got.State
		if got.LostAt != nil {
			state = task.Lost
		}
		return state != task.Started, got
	})
	if state != want {
		r.t.Errorf("%s%v is %s, want %s", sent.Name, sent.Args, state, want)
	}
}

// runsByKey counts the runs in the application's own log, by their first argument.
func (r *rig) runsByKey() map[any]int {
	runs := map[any]int{}
	for _, e := range r.allExecutions() {
		runs[e.Args[0]]++
	}
	return runs
}

func (r *rig) awaitListed(text string, args ...string) {
	r.t.Helper()
	r.eventually("the output has "+text, func() (bool, any) {
		var out json.RawMessage
		r.look(&out, args...)
		return strings.Contains(string(out), text), out
	})
}

func TestInteropOnlyTheTaskOfAKilledWorkerRunsAgain(t *testing.T) {
	t.Parallel()
	r := newLossRig(t)
	release := func(keys ...string) {
		for _, key := range keys {
			r.drive(map[string]any{"op": "release", "id": key}, &struct{}{})
		}
	}
	signal := func(pid int, s syscall.Signal) {
		if err := syscall.Kill(pid, s); err != nil {
			t.Fatal(err)
		}
	}

	// The agent of a lone worker drops the ends of tasks that finish after SIGTERM.
	good, bad := newTask("app.gated", "good"), newTask("app.gated", "bad")
	ignored := newTask("app.endless", "ignore") // the backend says started for ever, as after a kill
	r.begin(good, bad, ignored)
	signal(r.worker.cmd.Process.Pid, syscall.SIGTERM)
	r.awaitLog(1, "Warm shutdown")
	release("good", "bad")
	<-r.worker.done
	r.startWorker()
	r.awaitVerdict(good, task.Success)
	r.awaitVerdict(bad, task.Failure)
	r.awaitListed("ValueError", "failures", "list")
	r.awaitListed("task app.gated failed: ValueError", "notifications", "list")

	r.says(cli.ExitOK, "lost", "notifications rules create lost --trigger task_lost --channel ops")
	tracked, untracked := newTask("app.gated", "tracked"), newTask("app.untracked", "untracked")
	r.begin(tracked, untracked)
	signal(-r.worker.cmd.Process.Pid, syscall.SIGKILL)
	r.eventually("the server has seen the socket close", func() (bool, any) {
		a := r.showAgent()
		return a.State == "offline", a
	})
	if got := r.tasks()[tracked.ID]; got.LostAt != nil {
		t.Fatalf("a closed socket alone has made the task lost: %+v", got)
	}
	r.startWorker()
	release("tracked", "untracked")
	r.awaitVerdict(tracked, task.Lost)
	r.awaitVerdict(untracked, task.Lost)
	r.awaitListed(`"helped"`, "rules", "runs")
	r.awaitListed("not retried: the result backend has no state", "rules", "runs")
	r.awaitListed(`"task_lost"`, "notifications", "list")
	r.awaitVerdict(ignored, task.Unknown)
	if got := r.runsByKey(); !maps.Equal(got, map[any]int{"ignore": 1, "good": 1, "bad": 1, "tracked": 2, "untracked": 1}) {
		t.Errorf("runs: %v", got)
	}
	r.says(cli.ExitOK, "1 task was lost", "status")
	r.says(cli.ExitOK, `"lost":2`, "tasks count")
	r.says(cli.ExitOK, "acks_late", "bulk-retries start --state lost --dry-run")
	r.says(cli.ExitOK, "Its outcome is unknown", "tasks explain %s", untracked.ID)
	r.says(cli.ExitOK, "completed", `tasks retry %s --args ["untracked"] --kwargs {} --wait`, untracked.ID)
	r.eventually("the user's retry has run", func() (bool, any) { return r.runsByKey()["untracked"] == 2, r.allExecutions() })
}

func TestInteropIgnoredAndReplacedTasksAreNotLost(t *testing.T) {
	t.Parallel()
	r := newLossRig(t)
	ignored, replaced := newTask("app.endless", "ignore"), newTask("app.endless", "replace")
	r.begin(ignored, replaced)
	r.awaitVerdict(ignored, task.Unknown)
	r.awaitVerdict(replaced, task.Unknown)
	r.says(cli.ExitOK, "ended without a result", "tasks explain %s", ignored.ID)
	r.says(cli.ExitOK, `"items":[]`, "rules runs")

	// The replacement inherits the id, and ends the task once a worker consumes its queue.
	r.says(cli.ExitOK, "completed", "commands issue add-consumer --worker %s --queue later --wait", *r.tasks()[replaced.ID].WorkerName)
	r.eventually("the replacement has succeeded", func() (bool, any) {
		got := r.tasks()[replaced.ID]
		return got.State == task.Success, got
	})
	if got := r.runsByKey(); !maps.Equal(got, map[any]int{"ignore": 1, "replace": 1, "replacement": 1}) {
		t.Errorf("runs: %v", got)
	}
}
