//go:build interop

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// consoleRecipes returns the texts that the console offers to copy for a kind of worker.
func consoleRecipes(t *testing.T, kind string) (texts []string) {
	t.Helper()
	page := string(testkit.Must(os.ReadFile("../../transport/console/view/agent-setup.html")))
	_, section, _ := strings.Cut(page, `id="for-`+kind+`"`)
	section, _, _ = strings.Cut(section, "</details>")
	for _, found := range regexp.MustCompile(`("(?:[^"\\]|\\.)*")\)?\}\}`).FindAllStringSubmatch(section, -1) {
		texts = append(texts, testkit.Must(strconv.Unquote(found[1])))
	}
	if len(texts) != 2 {
		t.Fatalf("the console has %q for %s, want code and a command line", texts, kind)
	}
	return texts
}

// manualRecipe returns the code in an engine's section of the manual.
func manualRecipe(t *testing.T, e engine.Engine) string {
	t.Helper()
	_, section, _ := strings.Cut(string(testkit.Must(os.ReadFile("../../docs/engines.md"))), "\n## "+e.Title+"\n")
	_, code, found := strings.Cut(section, "```python\n")
	if code, _, _ = strings.Cut(code, "```"); !found {
		t.Fatalf("the manual has no recipe for %s", e.Title)
	}
	return code
}

// shop is one small application on one engine, whose workers are connected by the recipe that users get.
type shop struct {
	*rig
	engine  engine.Engine
	bin     string // of the virtual environment
	redis   string
	command string // starts a worker
}

func newShop(t *testing.T, e engine.Engine) *shop {
	s := &shop{rig: newBrokerRig(t), engine: e}
	s.bin = filepath.Dir(s.tools.python)
	s.redis = s.startRedisOnPort()
	var env strings.Builder
	for name, value := range s.agent.Env {
		fmt.Fprintf(&env, "export %s=%s\n", name, value)
	}
	s.writeFile("signalbox.env", env.String())
	application := "from shop_" + e.Name + " import *\n"
	switch e.Name {
	case engine.Celery:
		recipe := consoleRecipes(t, e.Name)
		s.writeFile("tasks.py", application+recipe[0])
		s.command = recipe[1] + " -n $NAME@vm"
	case engine.RQ:
		recipe := consoleRecipes(t, e.Name)
		s.writeFile("signalbox_rq.py", recipe[0])
		s.command = strings.Replace(recipe[1], "redis://localhost:6379/0", s.redis, 1)
		if manualRecipe(t, e) != recipe[0]+"\n" {
			t.Error("the manual and the console differ")
		}
	default:
		requirements := "requirements-engines.txt"
		if e.Name == engine.Taskiq { // its Redis broker needs a newer client than arq accepts
			requirements = "requirements-taskiq.txt"
		}
		s.bin = filepath.Dir(testkit.Must(virtualEnvironment(filepath.Join(s.tools.source, requirements))))
		s.writeFile("tasks.py", application+manualRecipe(t, e))
		s.command = ". ./signalbox.env && " + map[string]string{
			engine.Dramatiq: "dramatiq tasks --processes 1 --threads 1", engine.Huey: "huey_consumer tasks.huey",
			engine.Arq: "arq tasks.WorkerSettings", engine.Taskiq: "taskiq worker tasks:broker --workers 1 --max-async-tasks 1"}[e.Name]
	}
	return s
}

// startRedisOnPort returns the URL of a new Redis.
func (r *rig) startRedisOnPort(args ...string) string {
	port := strconv.Itoa(testkit.FreePort(r.t))
	r.startDaemon("redis", r.tools.redis, nil, append([]string{"--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", r.dir}, args...)...)
	r.awaitPort("127.0.0.1:" + port)
	return "redis://127.0.0.1:" + port + "/0"
}

func (s *shop) env() []string {
	return append(s.pythonEnv(), "INTEROP_REDIS="+s.redis, "PATH="+s.bin+":"+os.Getenv("PATH"), "dramatiq_queue_prefetch=1",
		"PYTHONPATH="+s.pythonPath()+":"+filepath.Join(s.tools.source, "shop"))
}

func (s *shop) startWorker(name string) *daemon {
	line := "cd " + s.dir + "\n" + strings.Replace(s.command, "&& ", "&& exec ", 1)
	return s.startDaemon(name, "bash", append(s.env(), "NAME="+name, "Z4J_HOME="+filepath.Join(s.dir, name)), "-c", line)
}

func (s *shop) send(keys ...string) {
	s.t.Helper()
	program := "import sys, shop_" + s.engine.Name + " as shop\nfor key in sys.argv[1:]: shop.send(key)"
	if out, err := runProgram(s.t.Context(), s.env(), filepath.Join(s.bin, "python"), append([]string{"-c", program}, keys...)...); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
}

// awaitTasks waits until the tasks are as wanted, each as its state and its number of retries, sorted.
func (r *rig) awaitTasks(want ...string) map[string]shape.Task {
	r.t.Helper()
	slices.Sort(want)
	var tasks map[string]shape.Task
	r.eventually(fmt.Sprint("the tasks are ", want), func() (bool, any) {
		var got []string
		tasks = r.tasks()
		for _, t := range tasks {
			if t.Orphaned {
				t.State = "orphaned"
			}
			got = append(got, fmt.Sprint(t.State, " ", t.RetryCount))
		}
		slices.Sort(got)
		return slices.Equal(got, want), got
	})
	return tasks
}

// awaitWorkers waits until the workers are as wanted, each as its liveness, its state and the reason, sorted.
func (r *rig) awaitWorkers(want ...string) []shape.Worker {
	r.t.Helper()
	var page shape.Page[shape.Worker]
	r.eventually(fmt.Sprint("the workers are ", want), func() (bool, any) {
		var got []string
		page.Items = nil
		r.look(&page, "workers")
		for _, w := range page.Items {
			got = append(got, strings.TrimSpace(w.Liveness+" "+w.State+" "+cli.Text(w.OfflineReason)))
		}
		slices.Sort(got)
		return slices.Equal(got, want), page.Items
	})
	return page.Items
}

func taskIn(tasks map[string]shape.Task, state string) shape.Task {
	for _, t := range tasks {
		if t.State == state {
			return t
		}
	}
	return shape.Task{}
}

// Every row of the table of engines is held to the real engine, with two workers.
func TestInteropSixEngines(t *testing.T) {
	t.Parallel()
	for _, e := range engine.All() {
		t.Run(e.Name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, e)
			s.countsWaitingTasks()

			doomed, survivor := s.startBothWorkers()
			doomed.killWithChildren()
			s.send("flaky 1", "flaky 2", "flaky 3", "flaky 4", "bad")
			tasks := s.awaitTasks(append(slices.Repeat([]string{"success 2"}, 4), "failure 0", "orphaned 0")...)
			workers := s.awaitWorkers("connection offline connection_lost", "connection online")
			if w := workers[0]; w.Succeeded != 4 || w.Retried != 8 || w.Failed != 1 || w.Hostname == nil {
				t.Errorf("the survivor: %+v", w)
			}
			if e.Name == engine.RQ {
				s.awaitOutput(fmt.Sprintf(`"hostname":%q`, testkit.Must(os.Hostname())), "workers --state online")
				s.send("forgotten")
				s.awaitOutput(`"state":"unknown"`, "tasks list")
			}
			s.awaitOutput("worker "+workers[1].Name+" is offline", "status")
			s.checkFailure(taskIn(tasks, "failure"))
			s.shutDown(survivor)
			s.awaitWorkers("connection offline connection_lost", "connection offline shutdown")
		})
	}
}

// countsWaitingTasks leaves the broker empty again.
func (s *shop) countsWaitingTasks() {
	s.send("one", "two", "three")
	s.says(cli.ExitOK, "connected", "brokers set --engine %s --url %s", s.engine.Name, s.redis)
	s.says(cli.ExitOK, `"pending_count":3`, "queues")
	conn := testkit.Must(redis.DialURL(s.redis))
	defer conn.Close()
	testkit.Must(conn.Do("FLUSHALL"))
	if s.engine.Name == engine.Taskiq { // the list of its other Redis broker
		testkit.Must(conn.Do("LPUSH", "taskiq", "one", "two"))
		s.awaitQueues(engine.Taskiq, "taskiq 2 - - -")
		testkit.Must(conn.Do("FLUSHALL"))
	}
}

// startBothWorkers starts them together, so that neither replaces the other. One of them gets an endless task.
func (s *shop) startBothWorkers() (busy, idle *daemon) {
	workers := map[string]*daemon{"one": s.startWorker("one"), "two": s.startWorker("two")}
	s.eventually("both agents are connected", func() (bool, any) {
		a := s.showAgent()
		return len(a.Sessions) >= 2, a
	})
	if s.engine.Worker == engine.NamedByAll {
		s.awaitWorkers("connection online", "connection online")
	}
	s.send("endless")
	s.awaitTasks("started 0")
	s.awaitRuns("endless", 1)
	if s.executions("endless")[0].Name == "one" {
		return workers["one"], workers["two"]
	}
	return workers["two"], workers["one"]
}

// shutDown sends tasks meanwhile, because an idle taskiq worker on Python 3.11 notices the signal only with its next message.
func (s *shop) shutDown(worker *daemon) {
	if s.engine.Name == engine.RQ {
		s.awaitBlockedWorker()
	}
	testkit.NoError(s.t, worker.cmd.Process.Signal(syscall.SIGTERM))
	s.eventually("the worker has ended", func() (bool, any) {
		select {
		case <-worker.done:
			return true, nil
		default:
			s.send("last")
			return false, nil
		}
	})
}

// awaitBlockedWorker waits until the only RQ worker asks Redis for its next job. An idle worker stops by raising an exception in its
// signal handler. RQ counts as idle while the agent still reports the last job, and the agent swallows every exception there.
func (s *shop) awaitBlockedWorker() {
	conn := testkit.Must(redis.DialURL(s.redis))
	defer conn.Close()
	s.eventually("the worker waits for a job", func() (bool, any) {
		clients := testkit.Must(redis.String(conn.Do("INFO", "clients")))
		return slices.Contains(strings.Fields(clients), "blocked_clients:1"), clients
	})
}

// killWithChildren also kills the children that have a process group of their own, as RQ's have.
func (d *daemon) killWithChildren() {
	pid := d.cmd.Process.Pid
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	_ = syscall.Kill(-pid, syscall.SIGKILL)
	for child := range strings.FieldsSeq(string(children)) {
		_ = syscall.Kill(testkit.Must(strconv.Atoi(child)), syscall.SIGKILL)
	}
	<-d.done
}

func (s *shop) checkFailure(failed shape.Task) {
	t, e := s.t, s.engine
	var groups shape.Page[shape.Failure]
	s.look(&groups, "failures", "list")
	got := fmt.Sprint(failed.Queue != nil, failed.Exception != nil && strings.Contains(*failed.Exception, "ValueError"), failed.WorkerName != nil)
	if want := fmt.Sprint(e.ReportsQueue, e.ReportsError, true); got != want {
		t.Errorf("queue, exception and worker: %s, want %s: %+v", got, want, failed)
	}
	offered := s.showAgent().Capabilities[e.Name]
	if slices.Contains(offered, "retry_task") != (e.Retry != engine.NoRetry) ||
		slices.Contains(offered, "cancel_task") != (e.Cancel && e.Name != engine.Dramatiq) { // which needs dramatiq-abort
		t.Errorf("the agent offers %v", offered)
	}
	s.says(cli.ExitOK, fmt.Sprintf(`"retryable":%d`, map[bool]int{true: 1}[e.RetriesInBulk()]), "failures show %s", groups.Items[0].ID)

	rule := "rules create again --trigger task_failed --action retry --times 1 --backoff 1s --recorded-arguments --engine " + e.Name
	if why := e.RuleObstacle(true); why != "" {
		s.says(cli.ExitUsage, why, "%s", rule)
	}
	switch ref := e.Name + ":" + failed.TaskID; e.Retry {
	case engine.ByReference:
		s.says(cli.ExitOK, "completed", "bulk-retries start --task-id %s --yes --wait", ref)
	case engine.WithArguments:
		s.says(cli.ExitConflict, e.RetryAdvice(), "bulk-retries start --task-id %s --yes", ref)
		s.says(cli.ExitOK, "completed", `tasks retry %s --args ["bad"] --kwargs {} --wait`, ref)
	default:
		s.says(cli.ExitConflict, e.RetryAdvice(), "bulk-retries start --task-id %s --yes", ref)
		return
	}
	s.awaitRuns("bad", 2)
	if e.RuleObstacle(true) == "" {
		s.says(cli.ExitOK, "again", "%s", rule)
		s.says(cli.ExitOK, "", `tasks run %s --engine %s --args ["bad-by-rule"]`, failed.Name, e.Name)
		s.awaitRuns("bad-by-rule", 2)
	}
}
