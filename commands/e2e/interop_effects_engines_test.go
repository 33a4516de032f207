//go:build interop

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// says runs a command line, whose words hold no spaces, and checks its exit code and a part of its output.
func (r *rig) says(code int, part, format string, args ...any) []byte {
	r.t.Helper()
	line := fmt.Sprintf(format, args...)
	out, got, stderr := r.tryCLI(strings.Fields(line)...)
	if got != code || !strings.Contains(string(out)+stderr, part) {
		r.t.Fatalf("%s: exit code %d, want %d and %q: %s%s", line, got, code, part, stderr, out)
	}
	return out
}

// submitWork submits the task that notes its key when it starts, and returns its id as lists print it.
func (r *rig) submitWork(engine, key, flags string) string {
	r.t.Helper()
	name := map[string]string{"rq": "jobs.", "huey": "jobs."}[engine] + "work"
	var doc struct{ Command struct{ Result shape.Task } }
	out := r.says(cli.ExitOK, "completed", `commands issue submit-task --engine %s --name %s --args ["%s"] --wait %s`, engine, name, key, flags)
	if err := json.Unmarshal(out, &doc); err != nil {
		r.t.Fatal(err)
	}
	return engine + ":" + doc.Command.Result.TaskID
}

// holdWork starts a task that runs until it is released.
func (r *rig) holdWork(engine, flags string) (id string, release func()) {
	r.t.Helper()
	key := "held-" + engine
	if err := os.WriteFile(filepath.Join(r.dir, key), nil, 0o600); err != nil {
		r.t.Fatal(err)
	}
	id = r.submitWork(engine, key, flags)
	r.awaitRuns(key, 1)
	return id, func() { _ = os.Remove(filepath.Join(r.dir, key)) }
}

func (r *rig) awaitRuns(key string, n int) {
	r.t.Helper()
	r.eventually(fmt.Sprintf("%s has run %d times", key, n), func() (bool, any) { return len(r.executions(key)) == n, r.allExecutions() })
}

// awaitOutput repeats a command line until its output holds the part.
func (r *rig) awaitOutput(part, line string) {
	r.t.Helper()
	r.eventually(line+" says "+part, func() (bool, any) {
		out, _, _ := r.tryCLI(strings.Fields(line)...)
		return strings.Contains(string(out), part), string(out)
	})
}

// cancelsOnlyWhatWaits needs a worker that runs one task at a time.
func (r *rig) cancelsOnlyWhatWaits(engine, flags string) {
	running, release := r.holdWork(engine, flags)
	r.awaitOutput(`"state":"started"`, "tasks show "+running)
	r.says(cli.ExitOK, "completed", "tasks cancel %s --yes --wait", r.submitWork(engine, "cancelled", flags))
	r.says(cli.ExitFailed, "is still running", "tasks cancel %s --yes --wait", running)
	r.submitWork(engine, "after", flags)
	release()
	r.awaitOutput(`"state":"success"`, "tasks show "+running)
	r.awaitRuns("after", 1)
	r.awaitRuns("cancelled", 0)
}

func TestInteropEffectsOnRQ(t *testing.T) {
	t.Parallel()
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "rq"}, true)
	const queue = "--queue interop"
	bad := r.submitWork("rq", "bad", queue)
	// The server may not have heard of the job's latest failure yet, and would skip it as retried.
	const bulk = "commands issue bulk-retry --skip-retried=false --yes"
	for i, line := range []string{"tasks retry %s --again --delay 0s", "dead-letters requeue %s --again", bulk + " --task-id %s"} {
		r.awaitOutput(strings.TrimPrefix(bad, "rq:"), "commands issue dlq-list --engine rq --wait")
		r.says(cli.ExitOK, "completed", line+" --wait", bad)
		r.awaitRuns("bad", i+2)
		r.says(cli.ExitFailed, `"status":"failed"`, line+" --wait", "rq:nobody")
	}
	r.says(cli.ExitFailed, "job not found", "tasks cancel rq:nobody --yes --wait")
	r.says(cli.ExitFailed, "no task was retried", bulk+" --engine rq --state failure --wait")
	r.says(cli.ExitUsage, "it offers bulk_retry, cancel_task", "commands issue rate-limit --task t --rate 1")
	r.cancelsOnlyWhatWaits("rq", queue)
	r.submitWork("rq", "purged", "--queue unserved")
	for _, depth := range []int{1, 0} { // the agent refuses any depth but the true one
		r.says(cli.ExitOK, "completed", "queues purge unserved --depth %d --yes", depth)
	}
}

func TestInteropEffectsOnOtherEngines(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, transport: overWS, tools: findTools(t), dir: appliancetest.ShortDir(t)}
	python, err := virtualEnvironment(filepath.Join(r.tools.source, "requirements-engines.txt"))
	if err != nil {
		t.Fatal(err)
	}
	r.server = newProcess(t, r.tools.binary)
	r.server.start()
	r.agent = r.mint(agentName)
	r.startRedis()
	r.worker = r.startDaemon("worker", python, r.agentEnv(r.agent, "agent"), "engines.py")
	r.awaitOnline()

	ids := map[string]string{}
	for _, engine := range []string{"dramatiq", "huey", "arq", "taskiq"} {
		ids[engine] = r.submitWork(engine, "bad-"+engine, "")
		r.awaitRuns("bad-"+engine, 1)
	}
	for _, engine := range []string{"dramatiq", "huey"} {
		r.awaitOutput(`"state":"failure"`, "tasks show "+ids[engine])
		r.says(cli.ExitOK, "completed", `tasks retry %s --args ["again-%s"] --kwargs {} --delay 0s --wait`, ids[engine], engine)
		r.awaitRuns("again-"+engine, 1)
	}
	r.awaitOutput(`"task_name":"work"`, "commands issue dlq-list --engine dramatiq --wait")
	r.says(cli.ExitUsage, "Abortable", "tasks cancel %s --yes", ids["dramatiq"])
	r.says(cli.ExitUsage, "it offers submit_task", "tasks cancel %s --yes", ids["taskiq"])
	r.says(cli.ExitUsage, "it offers cancel_task, submit_task", "tasks retry %s", ids["arq"])
	r.says(cli.ExitUsage, "drops a task", "tasks retry %s --args [] --kwargs {} --delay 5s", ids["huey"])
	r.says(cli.ExitFailed, "name the engine", "commands issue submit-task --name work --wait")
	r.cancelsOnlyWhatWaits("huey", "")

	r.says(cli.ExitFailed, "allow_abort_jobs", "tasks cancel arq:nobody --yes --wait")
	running, release := r.holdWork("arq", "")
	defer release()
	r.says(cli.ExitOK, "", "tasks cancel %s --yes", running) // no --wait: the agent gives a slow worker only seconds to confirm
	r.awaitLog(1, strings.TrimPrefix(running, "arq:")+":work aborted")

	r.says(cli.ExitOK, "completed", "commands issue submit-task --engine dramatiq --name other --queue unserved --wait")
	r.says(cli.ExitFailed, "counts each message twice", "queues purge unserved --engine dramatiq --depth 1 --yes")
	for _, depth := range []int{2, 0} {
		r.says(cli.ExitOK, "completed", "queues purge unserved --engine dramatiq --depth %d --yes", depth)
	}
}
