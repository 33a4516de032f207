//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

const djangoProject = `import os
from celery import Celery

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "settings")
app = Celery("mysite")
app.config_from_object("django.conf:settings", namespace="CELERY")


@app.task(name="add", ignore_result=True)
def add(a, b):
    return a + b
`

const djangoSettings = `import os
SECRET_KEY = "test"
INSTALLED_APPS = []
CELERY_BROKER_URL = CELERY_RESULT_BACKEND = os.environ["INTEROP_REDIS"]
`

// djangoRecipe returns the lines that the console and the guide give for settings.py.
func djangoRecipe(t *testing.T) string {
	t.Helper()
	recipe := consoleRecipes(t, "django")[0]
	if !strings.Contains(string(testkit.Must(os.ReadFile("../../docs/agents.md"))), recipe) {
		t.Errorf("the guide lacks the console's recipe:\n%s", recipe)
	}
	return recipe
}

// Under Django a worker announces the role of a web process.
func TestInteropAKilledDjangoWorkerIsOffline(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	python, err := virtualEnvironment(filepath.Join(r.tools.source, "requirements-django.txt"))
	testkit.NoError(t, err)
	r.writeFile("mysite.py", djangoProject)
	r.writeFile("settings.py", djangoSettings+djangoRecipe(t)+"\n")
	r.startRedis()
	start := func(name string) *daemon {
		return r.startDaemon(name, filepath.Join(filepath.Dir(python), "celery"), r.agentEnv(r.agent, name),
			"-A", "mysite", "worker", "--concurrency", "1", "--hostname", name+"@vm")
	}
	await := func(want string) {
		t.Helper()
		r.eventually(want, func() (bool, any) {
			var page shape.Page[shape.Worker]
			r.look(&page, "workers")
			states := map[string]string{}
			for _, w := range page.Items {
				if w.Liveness == shape.ByConnection {
					states[w.Name] = w.State
				}
			}
			return states["killed@vm"]+" "+states["survivor@vm"] == want, page.Items
		})
	}
	killed := start("killed")
	start("survivor")
	await("online online")
	r.says(cli.ExitOK, `"worker_role":"web"`, "agents show %s", agentName)
	if out := r.says(cli.ExitOK, "killed@vm", "workers show killed@vm"); strings.Contains(string(out), "fork_unsafe") {
		t.Errorf("the recipe has no effect in settings.py: %s", out)
	}
	r.retriesWithRecordedArguments()

	testkit.NoError(t, syscall.Kill(-killed.cmd.Process.Pid, syscall.SIGKILL))
	await("offline online")
	r.awaitOutput("worker killed@vm is offline", "status")
}

// retriesWithRecordedArguments needs the task add, of which Celery keeps nothing although result_extended is on.
func (r *rig) retriesWithRecordedArguments() {
	var queued struct {
		TaskID string `json:"task_id"`
	}
	r.cli(&queued, "tasks", "run", "add", "--args", "[2, 3]")
	awaitSuccesses := func(n int) {
		r.eventually("the tasks have succeeded", func() (bool, any) {
			var page shape.Page[shape.Task]
			r.look(&page, "tasks", "list", "--state", "success", "--name", "add")
			return len(page.Items) == n, page.Items
		})
	}
	awaitSuccesses(1)
	r.says(cli.ExitFailed, "ignore_result", "tasks retry celery:%s --again --wait", queued.TaskID)
	r.says(cli.ExitOK, `"override_args":[2,3]`, "tasks retry celery:%s --again --wait --recorded-arguments", queued.TaskID)
	awaitSuccesses(2)
}
