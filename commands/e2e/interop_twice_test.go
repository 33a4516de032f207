//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/s3/s3test"
)

func newOrdersRig(t *testing.T) *rig {
	return newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", workerEnv: []string{"INTEROP_EXTENDED=1"}}, true)
}

// failOrders returns the ids of tasks that have failed, and that succeed in every later run.
func (r *rig) failOrders(keys ...string) (ids []string) {
	var tasks []celeryTask
	for _, key := range keys {
		task := newTask("app.once", key)
		tasks = append(tasks, task)
		ids = append(ids, task.ID)
	}
	r.send(tasks...)
	r.awaitSameStates(tasks, r.awaitCelery(tasks))
	return ids
}

// expectChargedOnce stops the worker behind all queued retries, and reads the application's own count of runs.
func (r *rig) expectChargedOnce() {
	last := newTask("app.add", 1, 1)
	r.send(last)
	r.awaitCelery([]celeryTask{last})
	r.worker.stop()
	runs := r.runs()
	r.t.Logf("runs, including each order's failure: %v", runs)
	for key, n := range runs {
		if n != 2 {
			r.t.Errorf("the order %q was charged %d times", key, n-1)
		}
	}
}

// mentions goes on after a mismatch, so that the application's log still has its say.
func (r *rig) mentions(part, line string) {
	r.t.Helper()
	if out, _, stderr := r.tryCLI(strings.Fields(line)...); !strings.Contains(string(out)+stderr, part) {
		r.t.Errorf("%s: want %q in %.600s%s", line, part, out, stderr)
	}
}

func TestInteropNoBulkRetryChargesTwice(t *testing.T) {
	t.Parallel()
	r := newOrdersRig(t)
	ids := r.failOrders("by hand", "by a list", "by one command", "by a filter")
	r.says(cli.ExitOK, "completed", "tasks retry %s --wait", ids[0])
	r.mentions("add --again", "tasks retry --wait "+ids[0])
	r.awaitOutput(`"retry_outcome":"succeeded"`, "tasks show "+ids[0])
	r.mentions("add --again", "tasks retry --wait "+ids[0])
	r.mentions("1 task already retried: "+ids[0][:8], "tasks retry --wait "+strings.Join(ids[:2], " "))
	r.mentions("2 tasks already retried", "commands issue bulk-retry --yes --wait --task-id "+strings.Join(ids[:3], " --task-id "))
	r.mentions("3 tasks already retried", "bulk-retries start --engine celery --yes --wait")
	r.mentions("4 tasks already retried", "commands issue bulk-retry --yes --wait --task-id "+strings.Join(ids, " --task-id "))
	r.expectChargedOnce()
}

func TestInteropNoRestoreChargesTwice(t *testing.T) {
	t.Parallel()
	// Each makes a copy, and returns how the stopped server goes back to it.
	for name, backUp := range map[string]func(t *testing.T, p *process) func(){
		"restore": func(t *testing.T, p *process) func() {
			file := filepath.Join(t.TempDir(), "backup.db")
			p.prints("", "backup", file)
			return func() { p.prints("", "restore", file, "--yes") }
		},
		"recover": func(t *testing.T, p *process) func() {
			bucket := s3test.Mock(t)
			p.stop()
			p.env, p.args = bucket.Env(), append(p.args, "--agent-disk-free-warning=0")
			p.start()
			kit := p.saveKit()
			p.backUpTo(bucket)
			return func() {
				for _, entry := range testkit.Must(os.ReadDir(p.dir)) {
					if name := entry.Name(); name != "notify" && name != "serve.log" { // these belong to the test
						testkit.NoError(t, os.RemoveAll(filepath.Join(p.dir, name)))
					}
				}
				p.env = nil
				p.prints("", "recover", kit, "--yes")
			}
		},
		"litestream": func(t *testing.T, p *process) func() {
			l := &litestream{t: t, binary: buildLitestream(t), database: filepath.Join(p.dir, "signalbox.db"), replica: "file://" + t.TempDir()}
			defer l.replicate()()
			var file string
			testkit.Eventually(t, "the first snapshot", func() bool {
				file, _ = l.restore()
				return file != ""
			})
			return func() { p.prints("", "restore", file, "--yes") }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newOrdersRig(t)
			ids := r.failOrders("retried after the backup", "never retried")
			goBack := backUp(t, r.server)
			const start = "bulk-retries start --engine celery --yes --wait"
			r.says(cli.ExitOK, "completed", start+" --task-id %s", ids[0])
			r.server.stop()
			goBack()
			r.server.start()
			r.failOrders("failed after the restore")
			r.mentions("retried since the backup is unknown", "tasks explain "+ids[0])
			r.mentions("2 tasks from before a restore", start)
			r.mentions("completed", start+" --skip-unconfirmed=false --task-id "+ids[1])
			r.expectChargedOnce()
		})
	}
}
