//go:build interop

package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// celeryWorker is what a worker itself answers to Celery's inspect.
type celeryWorker struct {
	Processes []int
	Queues    []string
}

func (r *rig) awaitWorker(name, what string, holds func(celeryWorker) bool) (w celeryWorker) {
	r.t.Helper()
	r.eventually(name+" "+what, func() (bool, any) {
		r.drive(map[string]any{"op": "worker", "name": name}, &w)
		return len(w.Processes) > 0 && len(w.Queues) > 0 && holds(w), w
	})
	return w
}

// awaitReported is awaitOutput for what a new report of a worker brings.
func (r *rig) awaitReported(part, line string) {
	r.t.Helper()
	r.eventually(line+" says "+part, func() (bool, any) {
		r.drive(map[string]any{"op": "expire_reports"}, &struct{}{})
		out, _, _ := r.tryCLI(strings.Fields(line)...)
		return strings.Contains(string(out), part), string(out)
	})
}

func TestInteropEffectsOnWorkers(t *testing.T) {
	t.Parallel()
	r := newRig(t, findTools(t), overWS, true)
	r.startDaemon("second", filepath.Join(filepath.Dir(r.tools.python), "celery"), append(r.agentEnv(r.agent, "second"), "INTEROP_RESTARTS=1",
		"INTEROP_DEPTHS=1"),
		"-A", "app", "worker", "--concurrency", "2", "--hostname", "w2@%h", "--queues", "second")
	// The error names the workers whose reports have come.
	r.awaitReported(", w2@", "commands issue add-consumer --worker typo@host --queue extra --wait")
	var workers []shape.Named
	r.rest("GET", "/projects/default/workers", nil, &workers)
	id, stock, restartable := workers[0].ID, workers[0].Name, workers[1].Name
	restarts, before := map[string]string{}, map[string][]int{}
	for _, name := range []string{stock, restartable} {
		before[name] = r.awaitWorker(name, "answers", func(celeryWorker) bool { return true }).Processes
		var doc issued
		r.cli(&doc, "commands", "issue", "restart-worker", "--worker", name, "--yes")
		restarts[name] = doc.Command.ID
	}

	r.says(cli.ExitFailed, "known are "+stock, "commands issue add-consumer --worker typo@host --queue extra --wait")
	r.says(cli.ExitFailed, "has a task app.typo", "commands issue rate-limit --task app.typo --rate 1/h --wait")
	purged, kept := newTask("app.add", 1, 1), newTask("app.add", 2, 2)
	purged.Queue, kept.Queue = "extra", "extra"
	r.send(purged)
	r.says(cli.ExitFailed, "mismatch", "queues purge extra --depth 2 --yes")
	r.says(cli.ExitOK, "completed", "queues purge extra --depth 1 --yes")
	r.send(kept)
	r.says(cli.ExitOK, "completed", "commands issue add-consumer --worker %s --queue extra --wait", id)
	r.awaitRuns(kept.ID, 1)
	r.awaitRuns(purged.ID, 0)
	r.says(cli.ExitOK, "completed", "commands issue cancel-consumer --worker %s --queue extra --yes --wait", stock)
	r.awaitWorker(stock, "has left the queue", func(w celeryWorker) bool { return !slices.Contains(w.Queues, "extra") })
	r.awaitOutput(`"state":"success"`, "tasks show "+kept.ID)
	r.says(cli.ExitFailed, "had already ended", "tasks cancel %s --yes --wait", kept.ID)
	r.says(cli.ExitOK, "completed", "commands issue submit-task --name app.add --args [40] --kwargs {\"b\":2} --queue second --wait")
	r.awaitOutput(`"state":"success"`, "tasks list --worker "+restartable)

	r.awaitWorker(restartable, "has restarted", func(w celeryWorker) bool { return !slices.Equal(w.Processes, before[restartable]) })
	r.awaitReported(`"confirmed":true`, "commands show "+restarts[restartable])
	r.awaitReported("same processes: Celery restarts a pool only with worker_pool_restarts", "commands show "+restarts[stock])
	r.awaitWorker(stock, "has not restarted", func(w celeryWorker) bool { return slices.Equal(w.Processes, before[stock]) })

	r.says(cli.ExitOK, "completed", "commands issue pool-resize --worker %s --grow 2 --wait", stock)
	r.awaitWorker(stock, "has grown", func(w celeryWorker) bool { return len(w.Processes) == 3 })
	r.awaitReported(`"concurrency":3`, "workers show "+stock)
	r.says(cli.ExitUsage, "must keep at least one", "commands issue pool-resize --worker %s --shrink 3 --wait", stock)
	r.says(cli.ExitOK, "completed", "commands issue pool-resize --worker %s --shrink 1 --wait", stock)
	r.awaitWorker(stock, "has shrunk", func(w celeryWorker) bool { return len(w.Processes) == 2 })
	r.awaitOutput(`"pending_count":0`, "queues")
	r.ruleRetries()
}

// ruleRetries: a rule follows a chain of real retries to its end, and sees one that helps.
func (r *rig) ruleRetries() {
	r.says(cli.ExitOK, "enabled", "rules create again --trigger task_failed --queue interop --exception ValueError --action retry "+
		"--times 2 --backoff 1s --recorded-arguments")
	r.send(newTask("app.check", -7), newTask("app.once", "rule"))
	r.awaitOutput("retry 1 of 2", "rules runs --state helped")
	r.awaitOutput("rules have retried it 2 times already", "rules runs --state skipped")
	var failed shape.Page[shape.Task]
	if r.cli(&failed, "tasks", "list", "--name", "app.check", "--state", "failure"); len(failed.Items) != 3 {
		r.t.Errorf("the task that always fails ran %d times, want 3", len(failed.Items))
	}
}
