//go:build interop

package e2e

import (
	"os"
	"regexp"
	"strings"
)

// checkFigures: after checkTasks, retries are counted and the metrics have one series for each name.
func (r *rig) checkFigures() {
	r.t.Helper()
	for id, row := range r.tasks() {
		if want := len(r.executions(id)) - 1; row.RetryCount != want {
			r.t.Errorf("task %s %s: retry_count is %d, want %d", id, row.Name, row.RetryCount, want)
		}
	}
	r.eventually("the metrics go by the names of the tasks", func() (bool, any) {
		series := strings.Join(regexp.MustCompile(`(?m)^z4j_tasks_total.*\n`).FindAllString(r.server.metrics(r.t), -1), "")
		return strings.Contains(series, `task_name="app.add"} 20`) && strings.Count(series, "\n") == 3, series
	})
	if shown := r.printed("queues"); !regexp.MustCompile(`interop +celery +not reported +redis`).MatchString(shown) {
		r.t.Errorf("queues prints:\n%s", shown)
	}
}

// checkRefused: `agents show` says why the agent is refused, and so does one line of the server's log.
func (r *rig) checkRefused(why string) {
	r.t.Helper()
	r.eventually("agents show says: "+why, func() (bool, any) {
		shown := r.printed("agents", "show", r.agent.Agent.ID)
		return strings.Contains(shown, why), shown
	})
	log, err := os.ReadFile(r.server.log.Name())
	if n := strings.Count(string(log), why); err != nil || n != 1 {
		r.t.Errorf("%d lines of the log say %q: %v", n, why, err)
	}
}

// printed is what a command line shows to a person.
func (r *rig) printed(args ...string) string {
	r.t.Helper()
	out, err := runProgram(r.t.Context(), []string{"PATH=" + os.Getenv("PATH")}, r.tools.binary, append(args, "--data-dir", r.server.dir)...)
	if err != nil {
		r.t.Fatalf("signalbox %s: %v: %s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
