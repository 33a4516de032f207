//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands"
	"signalbox/commands/cli"
)

func TestInteropForkingWorkers(t *testing.T) {
	t.Parallel()
	var running sync.WaitGroup
	const neverUp = "Timed out waiting for UP message"
	for _, c := range []struct{ flag, task, symptom string }{
		{"--max-tasks-per-child=1", "alone", neverUp},
		{"--max-memory-per-child=1", "alone", neverUp},
		{"--autoscale=4,1", "together", neverUp},
		{"--max-tasks-per-child=1", "follow_up", "celery/events/dispatcher.py"}, // in the stack of the task that hangs
	} {
		running.Go(func() {
			t.Run(c.task+c.flag, func(t *testing.T) { stallsUntilFixed(newBrokerRig(t), c.flag, c.task, c.symptom) })
		})
	}
	running.Wait()
}

// stallsUntilFixed: Signalbox warns of the worker, the worker does stall, and the lines that Signalbox prints end both.
func stallsUntilFixed(r *rig, flag, task, symptom string) {
	const warning = "worker w@vm can stall"
	server := strings.TrimSuffix(r.startRedisOnPort(), "0")
	var broker string
	start := func(database, recipe string) {
		broker = "INTEROP_BROKER=" + server + database
		r.worker = r.startDaemon("worker", filepath.Join(filepath.Dir(r.tools.python), "celery"),
			append(r.agentEnv(r.agent, "agent"+database), broker, "INTEROP_RECIPE="+recipe),
			"-A", "forks", "worker", "--concurrency=1", "--prefetch-multiplier=4", "--hostname=w@vm", "--without-mingle", flag)
	}
	send := func(task, count string) {
		out, err := runProgram(r.t.Context(), append(r.pythonEnv(), broker), r.tools.python, filepath.Join(r.tools.source, "forks.py"), task, count)
		if err != nil {
			r.t.Fatalf("%v: %s", err, out)
		}
	}

	start("0", "")
	r.awaitOutput("fork_unsafe", "workers show w@vm")
	if strings.Contains(flag, "memory") { // which Celery does not report
		send("plain", "1")
	}
	r.awaitOutput(warning, "status")
	recipe := r.printedRecipe("w@vm")
	send(task, "4")
	r.t.Log(r.awaitLog(1, symptom)[0])
	testkit.NoError(r.t, syscall.Kill(-r.worker.cmd.Process.Pid, syscall.SIGKILL))
	<-r.worker.done
	testkit.NoError(r.t, os.RemoveAll(filepath.Join(r.dir, "ran")))

	start("1", recipe)
	send(task, "4")
	r.eventually("four processes have each run a task", func() (bool, any) {
		processes := map[string]bool{}
		for _, e := range r.allExecutions() {
			processes[e.ID] = true
		}
		return len(processes) == 4, processes
	})
	r.awaitWorkers("connection online")
	r.eventually("the warning has ended", func() (bool, any) {
		status, _, _ := r.tryCLI("status")
		both := string(status) + string(r.says(cli.ExitOK, "prefork", "workers show w@vm"))
		return !strings.Contains(both, warning) && !strings.Contains(both, "fork_unsafe"), both
	})
}

// printedRecipe returns the Python at the end of what `workers show` prints.
func (r *rig) printedRecipe(worker string) string {
	var out strings.Builder
	stdio := cli.Stdio{In: strings.NewReader(""), Out: &out, Err: &out, Env: []string{}}
	commands.Execute(r.t.Context(), []string{"workers", "show", worker, "--data-dir", r.server.dir}, stdio, cli.Assets{})
	_, code, found := strings.Cut(out.String(), "\nimport ")
	if !found {
		r.t.Fatalf("no recipe in: %s", &out)
	}
	return "import " + code
}
