//go:build interop

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// manualCommands returns the words after the prefix of each of the manual's lines that has it.
func manualCommands(t testing.TB, prefix string) (all [][]string) {
	t.Helper()
	manual := strings.ReplaceAll(string(testkit.Must(os.ReadFile("../../docs/celery-events.md"))), "\\\n", "")
	for _, line := range regexp.MustCompile(`(?m)^`+prefix+`(.*)$`).FindAllStringSubmatch(manual, -1) {
		all = append(all, strings.Fields(strings.ReplaceAll(line[1], "'", "")))
	}
	if len(all) != 2 {
		t.Fatalf("the manual has %d lines %q, want one with control and one without", len(all), prefix)
	}
	return all
}

// manualCommand is the one that grants no control.
func manualCommand(t testing.TB, prefix string) []string { return manualCommands(t, prefix)[1] }

// startPlainWorker starts a Celery worker that has no agent.
func (r *rig) startPlainWorker(env []string, name string, args ...string) *daemon {
	return r.startDaemon(name, filepath.Join(filepath.Dir(r.tools.python), "celery"), append(r.pythonEnv(), env...),
		append([]string{"-A", "events", "worker", "--concurrency", "1", "--hostname", name + "@vm", "--without-mingle"}, args...)...)
}

// showsTasksWithoutAnAgent needs a broker whose events the server listens to. It returns the worker.
func (r *rig) showsTasksWithoutAnAgent(env []string) *daemon {
	t := r.t
	if out, err := runProgram(t.Context(), append(r.pythonEnv(), env...), r.tools.python, filepath.Join(r.tools.source, "events.py")); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	r.awaitOutput(`"state":"pending"`, "tasks show flaky")
	worker := r.startPlainWorker(env, "plain", "-E", "--queues", "orders")
	r.awaitOutput(`"state":"success"`, "tasks show flaky")
	r.awaitOutput(`"state":"failure"`, "tasks show deep")
	r.says(cli.ExitOK, "It is not due yet", "tasks explain later")
	tasks := r.tasks()
	flaky, deep := tasks["flaky"], tasks["deep"]
	if got := fmt.Sprint(flaky.Name, " ", *flaky.Queue, " ", flaky.RetryCount, " ", string(flaky.Kwargs)); got != `flaky orders 1 "{'to': '[REDACTED]', 'api_key': '[REDACTED]'}"` {
		t.Error(got)
	}
	if text := *deep.Traceback; len(text) < 9000 || !strings.HasSuffix(text, "KeyError: 'no order of [REDACTED]'\n") {
		t.Errorf("a traceback of %d bytes: %s", len(text), tail([]byte(text), 200))
	}
	r.says(cli.ExitOK, "KeyError", "failures list")
	r.awaitOutput(`"liveness":"heartbeats"`, "workers --search plain --state online")
	r.expectNotStored("ada@example.com", "hunter2")
	r.showsOddValues(env)
	return worker
}

// showsOddValues needs a worker of the queue orders.
func (r *rig) showsOddValues(env []string) {
	if out, err := runProgram(r.t.Context(), append(r.pythonEnv(), env...), r.tools.python, filepath.Join(r.tools.source, "odd_values.py")); err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
	r.eventually("33 tasks have failed", func() (bool, any) {
		var page shape.Page[shape.Task]
		r.look(&page, "tasks", "list", "--name", "read", "--state", "failure")
		return len(page.Items) == 33, len(page.Items)
	})
	r.says(cli.ExitOK, `ValueError: caf\\udce9.pdf`, "tasks show celery:read-15")
	r.says(cli.ExitOK, "no pages", "tasks show celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10")
	r.says(cli.ExitOK, `"task_id":"child"`, "tasks tree celery:4711")
	if out := r.says(cli.ExitOK, "listening", "brokers show"); strings.Contains(string(out), "skipped") {
		r.t.Errorf("%s", out)
	}
}

func TestInteropCeleryEventsOnRedis(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	r.says(cli.ExitOK, "", "agents revoke %s --yes", agentName)
	url := strings.TrimSuffix(r.startRedisOnPort("--user", "signalbox", "on", ">PASSWORD", "~*", "+@read", "+select"), "0") + "2"
	admin := testkit.Must(redis.DialURL(url))
	defer admin.Close()
	own := strings.Replace(url, "//", "//signalbox:PASSWORD@", 1)
	r.says(cli.ExitOK, `"events":null`, "brokers set --key-prefix shop: --url %s", own)
	r.says(cli.ExitFailed, "the user needs +psubscribe and ", "brokers set --events")
	r.awaitOutput("Celery's events are not being read", "status")
	grant := strings.Join(manualCommand(t, "redis-cli ACL SETUSER"), " ")
	testkit.Must(admin.Do("ACL", redis.Args{"SETUSER"}.AddFlat(strings.Fields(strings.Replace(grant, "&/0.", "&shop:/2.", 1)))...))
	testkit.Must(admin.Do("ACL", "LOG", "RESET"))
	r.says(cli.ExitOK, `"state":"listening"`, "brokers set")

	env := []string{"INTEROP_BROKER=" + url, `INTEROP_OPTIONS={"global_keyprefix":"shop:"}`}
	r.startPlainWorker(env, "mute", "--queues", "mute")
	worker := r.showsTasksWithoutAnAgent(env)
	r.awaitOutput(`"scheduled_count":2`, "queues") // the id of one is a number
	r.says(cli.ExitConflict, "has no agent", "tasks retry celery:deep")
	r.says(cli.ExitOK, `"items":[]`, "agents list")
	r.awaitOutput("worker mute@vm sends no task events", "status")
	if denied := testkit.Must(redis.Values(admin.Do("ACL", "LOG"))); len(denied) > 0 {
		t.Errorf("Redis has denied commands: %s", denied)
	}

	testkit.NoError(t, worker.cmd.Process.Signal(syscall.SIGSTOP))
	r.awaitWorkers("heartbeats online", "heartbeats unknown unresponsive")
	testkit.NoError(t, worker.cmd.Process.Signal(syscall.SIGCONT))
	r.awaitWorkers("heartbeats online", "heartbeats online")

	r.says(cli.ExitOK, `"count":0`, "brokers set --queue orders")
	testkit.Must(admin.Do("CLIENT", "KILL", "USER", "signalbox"))
	r.awaitOutput(`"count":1`, "brokers show")
	r.awaitOutput(`"state":"listening"`, "brokers show")
	r.server.kill(0)
	r.server.start()
	r.awaitWorkers("heartbeats online", "heartbeats online")
	var brokers shape.Brokers
	r.look(&brokers, "brokers", "show")
	if gaps := brokers.Items[0].Events.Gaps.Latest; len(gaps) != 2 || gaps[0].Cause != "the server was not running" || gaps[0].Until == nil ||
		gaps[1].Cause != "the broker closed the connection" {
		t.Errorf("gaps: %+v", gaps)
	}
	r.says(cli.ExitOK, `"gaps":{"count":2`, "trends")
	worker.stop()
	r.awaitWorkers("heartbeats offline shutdown", "heartbeats online")
	testkit.Must(admin.Do("PUBLISH", "shop:/2.celeryev/task.multi", "{"))
	r.awaitOutput("1 message was skipped: malformed", "status")
	r.says(cli.ExitOK, `"problem":null`, "brokers set")
	r.says(cli.ExitOK, `"events":null`, "brokers set --events=false")
	r.awaitWorkers("last_seen offline shutdown", "last_seen unknown")
}

func TestInteropCancelOfANumericIDFails(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	url := r.startRedisOnPort()
	r.says(cli.ExitOK, "listening", "brokers set --events --url %s", url)
	env := []string{"INTEROP_BROKER=" + url}
	r.consume(env, "mail", "-E")
	r.awaitWorkers("connection online")
	r.produce(env, `{"queue":"mail","task_id":4711}`)
	r.awaitOutput(`"state":"started"`, "tasks show celery:4711")
	r.says(cli.ExitFailed, "nothing was cancelled", "tasks cancel celery:4711 --yes --wait")
	var out strings.Builder
	commands.Execute(t.Context(), []string{"tasks", "cancel", "celery:4711", "--yes", "--wait", "--data-dir", r.server.dir},
		cli.Stdio{Out: &out, Err: &out, Env: []string{}}, cli.Assets{})
	if !strings.Contains(out.String(), "still settles its task") {
		t.Errorf("the output is %s", &out)
	}
}

func TestInteropAShutdownThatQuitEnds(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	url := r.startRedisOnPort()
	r.says(cli.ExitOK, `"state":"listening"`, "brokers set --events --url %s", url)
	env := []string{"INTEROP_BROKER=" + url}
	worker := r.startPlainWorker(env, "plain", "-E", "--queues", "orders")
	r.sendPlain(env, "events.endless.apply_async(task_id='long'); events.endless.apply_async(task_id='held')")
	r.awaitOutput(`"state":"started"`, "tasks show long")

	testkit.NoError(t, worker.cmd.Process.Signal(syscall.SIGTERM))
	r.awaitOutput("is shutting down", "tasks explain long")
	r.awaitOutput("the outcome of 1 task is not known yet", "status")
	r.awaitOutput(`"reserved_count":1`, "queues") // Celery returns what it has prefetched only at the end
	r.says(cli.ExitOK, "has prefetched it, and is shutting down", "tasks explain held")

	testkit.NoError(t, worker.cmd.Process.Signal(syscall.SIGQUIT))
	r.awaitOutput("has aborted it", "tasks explain long")
	r.within(2*time.Minute, "the task is lost", func() (bool, any) {
		out, _, _ := r.tryCLI("status")
		return strings.Contains(string(out), "1 task was lost"), string(out)
	})
}
