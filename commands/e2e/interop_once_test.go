//go:build interop

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestInteropASuccessfulRetryNeedsAgain(t *testing.T) {
	t.Parallel()
	r := newOrdersRig(t)
	id := r.failOrders("order")[0]
	r.says(cli.ExitOK, "completed", "tasks retry %s --wait", id)
	r.awaitOutput(`"retry_outcome":"succeeded"`, "tasks show "+id)
	for _, line := range []string{"tasks retry %s", "tasks retry %s --yes", `tasks retry %s --args ["order"] --kwargs {}`,
		"commands issue retry-task --task-id %s", `commands issue raw --yes --action retry_task --payload {"engine":"celery","task_id":"%s"}`} {
		r.mentions("add --again", fmt.Sprintf(line, id)+" --wait")
	}
	r.expectChargedOnce()
	r.startWorker()
	r.awaitOnline()
	r.says(cli.ExitOK, "completed", "tasks retry %s --again --wait", id)
	r.eventually("the order is charged again", func() (bool, any) { return r.runs()["order"] == 3, r.runs() })
}

// A worker that is paused when a run arrives submits it on waking, so the server must not have given it to another worker meanwhile.
func TestInteropNoRestartRunsAScheduleTwice(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*process){"stop": (*process).stop, "kill": func(p *process) { p.kill(0) }} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery",
				serverArgs: []string{"--schedules-trigger-interval=0s"}}, true)
			path := r.schedule("tick", "1h")
			r.pauseWorkerWithARun(path)
			end(r.server)
			r.server.start()
			second := r.startDaemon("second", filepath.Join(filepath.Dir(r.tools.python), "celery"), r.agentEnv(r.agent, "second"),
				"-A", "app", "worker", "--concurrency", "1", "--hostname", "w2@%h")
			_, before := r.fired(path)
			r.rest("POST", path+"/trigger", struct{}{}, nil)
			r.eventually("the second worker submits a run", func() (bool, any) {
				_, count := r.fired(path)
				return count["acked_success"] > before["acked_success"], count
			})
			r.signalWorker(syscall.SIGCONT)
			r.eventually("both workers are connected, and no run is open", func() (bool, any) {
				a := r.showAgent()
				return len(a.Sessions) == 2 && r.server.openFires() == 0, a
			})
			second.stop()
			last := newTask("app.add", 1, 1)
			r.send(last)
			r.awaitCelery([]celeryTask{last})
			r.worker.stop()

			rows, count := r.fired(path)
			ran := r.runs()["tick"]
			t.Logf("runs: %v, executions: %d", count, ran)
			if ran > len(rows) || ran < count["acked_success"] {
				t.Errorf("the runs are %v, and their task ran %d times", count, ran)
			}
			if ran < len(rows) {
				r.mentions("schedule_overdue", "status")
			}
		})
	}
}

func (r *rig) signalWorker(s syscall.Signal) {
	testkit.NoError(r.t, syscall.Kill(-r.worker.cmd.Process.Pid, s))
}

// pauseWorkerWithARun may take several tries, because the server sends only to a worker that has just shown life.
func (r *rig) pauseWorkerWithARun(schedulePath string) {
	r.eventually("the paused worker has been sent a run", func() (bool, any) {
		r.rest("POST", schedulePath+"/trigger", struct{}{}, nil)
		for deadline := time.Now().Add(patience); time.Now().Before(deadline); { // a pause would outlast the sign of life
			if _, count := r.fired(schedulePath); count["delivered"] == 0 {
				break
			}
		}
		r.signalWorker(syscall.SIGSTOP)
		r.rest("POST", schedulePath+"/trigger", struct{}{}, nil)
		var page struct{ Items []shape.Command }
		if r.look(&page, "commands", "list", "--action", "schedule.fire", "--state", "dispatched"); len(page.Items) > 0 {
			return true, nil
		}
		r.signalWorker(syscall.SIGCONT)
		return false, page
	})
}

func TestInteropAStoppedRQJobIsCancelled(t *testing.T) {
	t.Parallel()
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "rq"}, true)
	r.says(cli.ExitOK, "", "rules create again --trigger task_failed --action retry --backoff 1s --times 1")
	id, release := r.holdWork("rq", "--queue interop")
	const stop = "import sys, redis, rq.command; rq.command.send_stop_job_command(redis.Redis(unix_socket_path=sys.argv[1]), sys.argv[2])"
	out, err := runProgram(t.Context(), r.pythonEnv(), r.tools.python, "-c", stop, filepath.Join(r.dir, "redis.sock"), strings.TrimPrefix(id, "rq:"))
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	r.awaitLog(1, "stopped by user")
	release()
	r.submitWork("rq", "bad", "--queue interop")
	r.awaitRuns("bad", 2) // so the rule works, and is past the stopped job

	if n := len(r.executions("held-rq")); n != 1 {
		t.Errorf("the stopped job started %d times", n)
	}
	r.mentions(`"state":"revoked"`, "tasks show "+id)
	for _, line := range []string{"tasks list --undone", "bulk-retries start --engine rq --dry-run", "failures list", "rules runs"} {
		if out := r.says(cli.ExitOK, "", "%s", line); strings.Contains(string(out), strings.TrimPrefix(id, "rq:")) {
			t.Errorf("%s has the stopped job: %s", line, out)
		}
	}
}
