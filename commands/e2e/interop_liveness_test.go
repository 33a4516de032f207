//go:build interop

package e2e

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// TestInteropWorkerLiveness ends real workers of one agent in every way, and checks their states and who is notified.
func TestInteropWorkerLiveness(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, dir: appliancetest.ShortDir(t), transport: overWS, tools: findTools(t), engine: "rq"}
	r.server = newProcess(t, r.tools.binary)
	r.server.args = []string{"--agent-offline-timeout=25s", "--agent-health-sweep=1s", "--agent-offline-alert-grace=2s"}
	r.server.start()
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hook.Close)
	r.notifyChannel("ops", "webhook", map[string]any{"url": hook.URL})
	for _, trigger := range []string{"worker_offline", "queue_unserved"} {
		r.says(cli.ExitOK, trigger, "notifications rules create %s --trigger %[1]s --channel ops", trigger)
	}
	// A channel that gets the dead worker is spared its queue, so only this one hears of that.
	r.notifyChannel("queues", "webhook", map[string]any{"url": hook.URL})
	r.says(cli.ExitOK, "queue_unserved", "notifications rules create queues --trigger queue_unserved --channel queues")
	r.agent = r.mint(agentName)
	r.startRedis()
	r.startWorker()
	r.awaitOnline()
	r.submitWork("rq", "first", "--queue interop") // a job gives the RQ worker its name
	celery := map[string]*daemon{}
	for name, queue := range map[string]string{"killed": "alone", "paused": "shared", "stopped": "shared", "survivor": "shared"} {
		celery[name] = r.startDaemon(name, filepath.Join(filepath.Dir(r.tools.python), "celery"), r.agentEnv(r.agent, name),
			"-A", "app", "worker", "--concurrency", "1", "--hostname", name+"@vm", "--queues", queue)
	}
	signal := func(d *daemon, s syscall.Signal) { _ = syscall.Kill(-d.cmd.Process.Pid, s) }
	// await takes the states of killed, paused, stopped, survivor and the RQ worker.
	await := func(what, want string) {
		t.Helper()
		r.eventually(what, func() (bool, any) {
			var page shape.Page[shape.Worker]
			r.look(&page, "workers")
			slices.SortFunc(page.Items, func(a, b shape.Worker) int { return strings.Compare(a.Engine+a.Name, b.Engine+b.Name) })
			var states []string
			for _, w := range page.Items {
				if w.Liveness == shape.ByConnection {
					states = append(states, strings.TrimSuffix(w.State+":"+text(w.OfflineReason), ":"))
				}
			}
			return strings.Join(states, " ") == want, states
		})
	}
	r.startDriver()
	await("each worker has its connection", "online online online online online")
	r.submitWork("rq", "second", "--queue interop") // although Celery workers have connected since
	r.says(cli.ExitOK, `"code":"early_ack"`, "workers show survivor@vm")
	r.says(cli.ExitOK, `"app.add"`, "workers show survivor@vm")

	// The paused worker's agent reports this task's start when it resumes, long after the task's worker has died.
	signal(celery["paused"], syscall.SIGSTOP)
	held := newTask("app.held")
	held.Queue = "alone"
	r.send(held)
	r.awaitOutput(held.ID, "workers show killed@vm")
	signal(celery["killed"], syscall.SIGKILL)
	await("a closed socket is noticed before missed heartbeats", "offline:connection_lost online online online online")
	celery["stopped"].stop()
	await("the idle RQ worker outlasts the paused one", "offline:connection_lost offline:missed_heartbeats offline:shutdown online online")
	r.awaitOutput("worker paused@vm is offline", "notifications list")
	signal(celery["paused"], syscall.SIGCONT)
	await("the paused worker is back", "offline:connection_lost online offline:shutdown online online")

	r.server.stop()
	r.server.start()
	await("the living reconnect, and the dead stay dead", "offline:connection_lost online offline:shutdown online online")
	r.worker.stop()
	await("the RQ worker is shut down", "offline:connection_lost online offline:shutdown online offline:shutdown")
	var sent shape.Page[shape.Notification]
	r.look(&sent, "notifications", "list")
	var subjects []string
	for _, n := range sent.Items {
		subjects = append(subjects, n.ChannelName+": "+strings.TrimPrefix(n.Subject, "[default] "))
	}
	slices.Sort(subjects)
	want := []string{"ops: worker killed@vm is offline; queue alone has no worker", "ops: worker paused@vm is offline", "queues: queue alone has no worker"}
	if !slices.Equal(subjects, want) {
		t.Errorf("notified: %q, want %q", subjects, want)
	}
}
