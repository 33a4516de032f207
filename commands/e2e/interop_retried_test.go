//go:build interop

package e2e

import (
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/commands"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// The agent in every Celery worker reports every failure, dated when it hears of it. A paused worker therefore reports failures
// whose retries have long succeeded.
func TestInteropPausedWorkerCausesNoSecondRetry(t *testing.T) {
	t.Parallel()
	const each, pause = 10, 15 * time.Second
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", workerEnv: []string{"INTEROP_EXTENDED=1"}}, true)
	second := r.startDaemon("second", filepath.Join(filepath.Dir(r.tools.python), "celery"), r.agentEnv(r.mint("worker-2"), "second"),
		"-A", "app", "worker", "--concurrency", "1", "--hostname", "w2@%h", "--queues", "second")
	reporters := func(kind, taskID string) int {
		agents := map[any]bool{}
		var page struct{ Items []map[string]any }
		r.look(&page, "events", "list", "--kind", kind, "--limit", "5000")
		for _, e := range page.Items {
			if taskID == "" || e["task_id"] == taskID {
				agents[e["agent_id"]] = true
			}
		}
		return len(agents)
	}
	r.eventually("the second worker reports what the first one does", func() (bool, any) {
		r.send(newTask("app.add", 1, 1))
		return reporters("task.succeeded", "") == 2, "one agent alone"
	})
	signal := func(s syscall.Signal) {
		if err := syscall.Kill(-second.cmd.Process.Pid, s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	fail := func(retrier string) (tasks []celeryTask) {
		for i := range each {
			tasks = append(tasks, newTask("app.once", retrier+strconv.Itoa(i)))
		}
		r.send(tasks...)
		r.awaitSameStates(tasks, r.awaitCelery(tasks))
		return tasks
	}
	for _, task := range fail("person") {
		var out strings.Builder
		code := commands.Execute(t.Context(), []string{"tasks", "retry", task.ID, "--agent", agentName, "--wait", "--data-dir", r.server.dir},
			cli.Stdio{Out: &out, Err: &out, Env: []string{}}, cli.Assets{})
		if code != cli.ExitOK || !strings.Contains(out.String(), "completed") || strings.Count(out.String(), "the retry is rebuilt") != 1 {
			t.Fatalf("want a completed retry with one caveat, got exit code %d: %s", code, &out)
		}
	}
	last := fail("bulk")[each-1]
	failed := time.Now()
	r.says(cli.ExitOK, "completed", "bulk-retries start --engine celery --skip-retried --agent %s --yes --wait", agentName)
	r.eventually("the pause is over", func() (bool, any) { return time.Since(failed) > pause, failed })
	signal(syscall.SIGCONT)
	r.eventually("the late copies have come", func() (bool, any) { return reporters("task.failed", last.ID) == 2, last.ID })

	var dry struct{ Plan shape.BulkPlan }
	r.cli(&dry, "bulk-retries", "start", "--engine", "celery", "--skip-retried", "--dry-run")
	if p := dry.Plan; p.Count != 0 || p.LeftOut != 2*each {
		t.Errorf("a second bulk retry would take %d tasks and leave out %d, want 0 and %d", p.Count, p.LeftOut, 2*each)
	}
	var groups struct{ Items []shape.Failure }
	r.look(&groups, "failures", "list")
	if len(groups.Items) != 1 || groups.Items[0].TaskName != "app.once" || groups.Items[0].Failures != 2*each {
		t.Errorf("the failure groups are %+v, want one of app.once with %d failures", groups.Items, 2*each)
	}
	var shown struct{ Attempts []shape.TaskAttempt }
	if r.look(&shown, "tasks", "show", last.ID); len(shown.Attempts) != 1 || shown.Attempts[0].State != "failure" {
		t.Errorf("the attempts of a task that both workers reported are %+v, want one failure", shown.Attempts)
	}
	runs := r.runs()
	for key, n := range runs {
		if n != 2 || len(runs) != 2*each {
			t.Errorf("%s, one of %d tasks, ran %d times, want 2", key, len(runs), n)
		}
	}
}
