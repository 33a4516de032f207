//go:build interop

package e2e

import (
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// TestInteropWeekWithCelery runs the shop of testdata/interop/week.py on four Celery workers and an RQ worker that share one agent,
// disturbs them and the server, and compares every count with the shop's own log.
func TestInteropWeekWithCelery(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, dir: appliancetest.ShortDir(t), transport: overWS, tools: findTools(t), engine: "rq"}
	r.server = newProcess(t, r.tools.binary)
	t.Cleanup(func() {
		if t.Failed() {
			r.printLog("server", r.server.log.Name())
		}
	})
	r.server.start()
	r.agent = r.mint(agentName)
	r.says(cli.ExitOK, "resend", "rules create resend --trigger task_failed --task week.send_* --action retry --times %d "+
		"--backoff 1s --stop-after 1000", weekRuleRetries)
	r.startRedis()

	// All share one directory of buffers, as on one machine.
	start := func(name, program string, env []string, args ...string) *daemon {
		env = append(env, "INTEROP_EXTENDED=1", "WEEK_WORKER="+name)
		return r.startDaemon(name, filepath.Join(filepath.Dir(r.tools.python), program), append(r.agentEnv(r.agent, "agent"), env...), args...)
	}
	celery := func(name, queues string, env ...string) *daemon {
		return start(name, "celery", env, "-A", "week", "worker", "--loglevel", "info", "--concurrency", "2", "--hostname", name,
			"--queues", queues, "--without-mingle")
	}
	socket := "unix://" + filepath.Join(r.dir, "redis.sock")
	start("rq", "rq", []string{"Z4J_RQ_REDIS_URL=" + socket, "Z4J_DEV_MODE=1"}, "worker", "--name", "rq", "--config", "rq_settings",
		"--url", socket, "--worker-class", "z4j_rq.worker.Worker", "interop")
	steady, skewed := celery("steady@vm", "default,mail"), celery("skewed@vm", "default,mail", "WEEK_CLOCK_OFFSET=30")
	killed, paused := celery("killed@vm", "reports,mail"), celery("paused@vm", "mail")
	r.startDriver()
	r.awaitListening(1, steady, skewed, killed, paused)
	r.eventually("all five processes are connected", func() (bool, any) { return len(r.showAgent().Workers) == 5, r.showAgent() })

	signal := func(d *daemon, s syscall.Signal) {
		if err := syscall.Kill(-d.cmd.Process.Pid, s); err != nil {
			t.Fatal(err)
		}
	}
	var sent []string
	send := func(queue, name string, args ...any) string {
		task := newTask(name, args...)
		task.Queue, sent = queue, append(sent, task.ID)
		r.send(task)
		return task.ID
	}
	day := func(name, queue string) string { return send(queue, "week.day", name, queue, time.Now().Unix()) }
	// After a hard time limit Celery forks a new process beside the agent's threads, and that process may hang on a lock that one of them
	// held. So this is the last task that a worker gets.
	exceedHardLimit := func() {
		id := send("reports", "week.hang")
		r.eventually("the hard time limit ends a task", func() (bool, any) {
			got := r.tasks()[id]
			return got.State == "failure" && got.Name == "week.hang" && r.weekLog()[id].state() == "failure", got
		})
	}

	day("monday", "mail")
	r.awaitSameAsLog("with all workers at work", sent, "")

	// Until it continues, the paused worker's queue gets no tasks, since it would hold one. Commands are issued only after the server's
	// restart has ended its session and the killed one's: a command that a process takes and never answers may or may not have run.
	signal(paused, syscall.SIGSTOP)
	beat := start("beat", "celery", nil, "-A", "week", "beat", "--schedule", filepath.Join(r.dir, "beat-state"))
	export := send("reports", "week.export")
	r.eventually("the export runs", func() (bool, any) {
		got := r.tasks()[export]
		return got.State == "started" && got.Name == "week.export" && r.weekLog()[export].state() == "started", got
	})
	exceedHardLimit()
	signal(killed, syscall.SIGKILL)
	r.server.stop()
	tuesday := day("tuesday", "default")
	r.eventually("work goes on without the server", func() (bool, any) { return r.weekLog()[tuesday].state() == "success", tuesday })
	r.server.start()
	killed = celery("killed@vm", "reports,mail")
	r.awaitListening(2, killed)
	day("wednesday", "reports")
	r.eventually("the export is lost, and beat has sent tasks", func() (bool, any) {
		r.drive(map[string]any{"op": "expire_reports"}, &struct{}{}) // in case the first inspection has timed out
		r.retryCharges()
		got := r.tasks()[export]
		return got.LostAt != nil && r.weekLog().has("week.tick"), got
	})
	beat.stop()
	send("default", "week.tick") // behind beat's last one
	r.awaitSameAsLog("after the kill and the server's restart", sent, export)

	// It now reports all that the others did meanwhile, dated now.
	signal(paused, syscall.SIGCONT)
	day("thursday", "mail")
	r.awaitSameAsLog("with the paused worker back", sent, export)
	exceedHardLimit()

	// Only the paused worker is left to report the last task, which it does after all of its late copies.
	var stopping sync.WaitGroup
	for _, d := range []*daemon{steady, skewed, killed} {
		stopping.Go(d.stop)
	}
	stopping.Wait()
	send("mail", "week.tick")
	r.awaitSameAsLog("after the last copy", sent, export)
}
