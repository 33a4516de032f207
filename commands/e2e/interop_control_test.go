//go:build interop

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

// sendPlain runs Python that has the application without an agent as events.
func (r *rig) sendPlain(env []string, code string) {
	r.t.Helper()
	env = append(append(r.pythonEnv(), env...), "PYTHONPATH="+r.tools.source)
	if out, err := runProgram(r.t.Context(), env, r.tools.python, "-c", "import events; "+code); err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
}

// controlsWorkers needs a broker that the server controls, and no worker yet.
func (r *rig) controlsWorkers(env []string) {
	issue := func(code int, part, command string) {
		r.t.Helper()
		r.says(code, part, "commands issue %s --wait", command)
	}
	r.startPlainWorker(env, "plain", "--queues", "orders") // without -E
	solo := r.startPlainWorker(append(env, "INTEROP_RESTARTS=1"), "solo", "--queues", "other", "--pool", "solo")
	r.awaitOutput(`"queues":["orders"]`, "workers --search plain")
	r.awaitOutput(`"queues":["other"]`, "workers --search solo")

	r.sendPlain(env, "events.endless.apply_async(['only-in-an-answer'], argsrepr='()', task_id='long')")
	r.awaitOutput(`"state":"started"`, "tasks show long")
	issue(cli.ExitOK, "pool will grow", "pool-resize --worker plain@vm --grow 2")
	r.awaitOutput(`"concurrency":3`, "workers --search plain")
	issue(cli.ExitUsage, "must keep at least one", "pool-resize --worker plain@vm --shrink 3")
	issue(cli.ExitOK, "pool will shrink", "pool-resize --worker plain@vm --shrink 2")
	r.awaitOutput(`"concurrency":1`, "workers --search plain")
	r.says(cli.ExitOK, "completed", "tasks cancel long --yes --wait")
	r.awaitOutput(`"state":"revoked"`, "tasks show long")
	r.expectNotStored("only-in-an-answer")

	issue(cli.ExitFailed, "Pool restarts not enabled", "restart-worker --yes --worker plain@vm")
	issue(cli.ExitOK, "reload started", "restart-worker --yes --worker solo@vm")
	issue(cli.ExitFailed, "worker solo@vm refused", "pool-resize --worker solo@vm --grow 1")
	issue(cli.ExitOK, "new rate limit set", "rate-limit --task flaky --rate 5/m")
	issue(cli.ExitFailed, "unknown task", "rate-limit --task typo --rate 5/m")

	r.sendPlain(env, "[events.read.apply_async([n], queue='unread', priority=n) for n in (0, 3, 9)]")
	r.awaitOutput("queue unread has no worker", "status")
	r.says(cli.ExitFailed, "has 3 tasks in that queue, and only 2 were confirmed", "queues purge unread --yes --depth 2")
	r.says(cli.ExitOK, `"purged":3`, "queues purge unread --yes --depth 3")
	r.sendPlain(env, "events.read.apply_async([1], queue='unread', task_id='after')")
	issue(cli.ExitOK, "add consumer unread", "add-consumer --worker plain@vm --queue unread")
	r.awaitOutput(`"state":"failure"`, "tasks show after")
	r.says(cli.ExitOK, `"total":1`, "tasks count --name read --state failure")
	issue(cli.ExitOK, "no longer consuming", "cancel-consumer --yes --worker plain@vm --queue orders")
	r.awaitOutput(`"queues":["unread"]`, "workers --search plain")

	testkit.NoError(r.t, solo.cmd.Process.Signal(syscall.SIGSTOP))
	issue(cli.ExitFailed, "it is unconfirmed: solo@vm gave no answer", "restart-worker --yes --worker solo@vm")
	testkit.NoError(r.t, solo.cmd.Process.Signal(syscall.SIGCONT))
	r.says(cli.ExitOK, `"problem":null`, "brokers show")
}

func TestInteropControlOnRedis(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	url := strings.TrimSuffix(r.startRedisOnPort(), "0") + "2"
	admin := testkit.Must(redis.DialURL(url))
	defer admin.Close()
	grant := func(words []string) {
		line := strings.ReplaceAll(strings.Join(words, " "), "&/0.", "&shop:/2.")
		testkit.Must(admin.Do("ACL", redis.Args{"SETUSER"}.AddFlat(strings.Fields(line))...))
	}
	grants := manualCommands(t, "redis-cli ACL SETUSER")
	grant(grants[1])
	r.tryCLI("brokers", "set", "--events", "--control", "--key-prefix", "shop:", "--url", strings.Replace(url, "//", "//signalbox:PASSWORD@", 1))
	r.awaitOutput("the user needs +sadd", "brokers show")
	r.says(cli.ExitFailed, "nothing was done", "commands issue restart-worker --yes --worker plain@vm --wait")
	grant(grants[0])
	testkit.Must(admin.Do("ACL", "LOG", "RESET"))

	r.controlsWorkers([]string{"INTEROP_BROKER=" + url, `INTEROP_OPTIONS={"global_keyprefix":"shop:","sep":":"}`})
	if denied := testkit.Must(redis.Values(admin.Do("ACL", "LOG"))); len(denied) > 0 {
		t.Errorf("Redis has denied commands: %s", denied)
	}
	r.eventually("no binding and no answer is left", func() (bool, any) {
		keys := testkit.Must(redis.Strings(admin.Do("KEYS", "*reply*")))
		return len(keys) == 0, keys
	})
}

func TestInteropControlOnRabbitMQ(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	_, address := r.startRabbitMQ()
	r.tryCLI("brokers", "set", "--events", "--control", "--url", "amqp://controller:s3cret@"+address+"/shop")
	env := []string{"INTEROP_BROKER=amqp://app:app@" + address + "/shop"}
	first := r.startPlainWorker(env, "first") // The manual's user may not declare the exchange of the events.
	r.awaitOutput(`"state":"online"`, "workers")
	first.stop()
	r.controlsWorkers(env)
	r.says(cli.ExitFailed, "the user needs read on the queue", "queues purge orders --yes --force")
}

// A call that does not yield silences a gevent worker, as any task does a solo one.
func TestInteropABlockedWorkerIsNotDead(t *testing.T) {
	t.Parallel()
	for pool, state := range map[string]string{"gevent": "unresponsive", "solo": "busy"} {
		t.Run(pool, func(t *testing.T) {
			t.Parallel()
			r := newBrokerRig(t)
			r.tools.python = testkit.Must(virtualEnvironment(filepath.Join(r.tools.source, "requirements-deploys.txt")))
			url := r.startRedisOnPort()
			r.says(cli.ExitOK, "listening", "brokers set --events --url %s", url)
			env := []string{"INTEROP_BROKER=" + url}
			worker := r.startPlainWorker(env, "busy", "-E", "--pool", pool)
			r.awaitWorkers("heartbeats online")
			r.sendPlain(env, "events.block.apply_async([100], task_id='blocks')")
			r.awaitWorkers("heartbeats unknown " + state)
			if pool == "gevent" {
				r.awaitOutput("silent and still connected to its broker: it is frozen, or a task blocks its gevent", "status")
			}
			r.within(2*time.Minute, "the task has succeeded", func() (bool, any) {
				r.says(cli.ExitOK, `"items":[]`, "tasks list --undone")
				return r.tasks()["blocks"].State == "success", fmt.Sprint(r.tasks())
			})
			r.awaitWorkers("heartbeats online")

			r.sendPlain(env, "events.block.apply_async([3600])")
			r.awaitWorkers("heartbeats unknown " + state)
			testkit.NoError(t, worker.cmd.Process.Kill())
			r.awaitWorkers("heartbeats offline missed_heartbeats")
		})
	}
}
