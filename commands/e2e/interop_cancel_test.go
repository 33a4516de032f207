//go:build interop

package e2e

import (
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

func TestInteropCancelOutlastsARestartOfTheWorker(t *testing.T) {
	t.Parallel()
	r := newOrdersRig(t)
	cancelled, other := newTask("app.slow", 0), newTask("app.slow", 0)
	cancelled.Countdown, other.Countdown = 80, 80 // long enough for a restart on a busy machine
	tasks := []celeryTask{cancelled, other}
	r.send(tasks...)
	r.eventually("the worker has both tasks", func() (bool, any) {
		known := r.tasks()
		return known[cancelled.ID].State == "received" && known[other.ID].State == "received", known
	})
	r.mentions("--statedb", "tasks cancel --yes --wait --json "+cancelled.ID)
	r.restartWorker()
	r.eventually("the other task has run", func() (bool, any) { return r.tasks()[other.ID].State == "success", nil })
	if n := len(r.executions(cancelled.ID)); n != 0 {
		t.Fatalf("the cancelled task ran %d times", n)
	}
	r.awaitSameStates(tasks, r.awaitCelery(tasks))
	r.mentions("sent the cancel again", "tasks show "+cancelled.ID)
}

func TestInteropRetryOnAFrozenBrokerIsUnconfirmed(t *testing.T) {
	t.Parallel()
	r := newOrdersRig(t)
	ids := r.failOrders("in bulk", "by hand")
	testkit.NoError(t, r.redis.cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { _ = r.redis.cmd.Process.Signal(syscall.SIGCONT) }()
	for _, line := range []string{
		"bulk-retries start --yes --wait --task-id " + ids[0],
		"tasks retry --wait --args [1] --kwargs {} " + ids[1],
	} {
		out, code, stderr := r.tryCLI(strings.Fields(line)...)
		t.Logf("%s:\n%s%s", line, out, stderr)
		if code != cli.ExitFailed || !strings.Contains(stderr, "unconfirmed") || strings.Contains(stderr, "not retried") {
			t.Errorf("%s: exit code %d", line, code)
		}
	}
}
