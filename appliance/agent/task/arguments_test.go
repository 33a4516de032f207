package task_test

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestEveryRecipeWithExtendedResultsKeepsArguments(t *testing.T) {
	const handler = `task_prerun.connect
def keep_arguments(task, args, kwargs, **_):
    task.request.original = deepcopy((args, kwargs))

@task_failure.connect
def store_arguments(sender, task_id, exception, einfo, **_):  # or a retry gets the arguments as the task changed them
    request = sender.request
    if request.get("original") and request.original != (request.args, request.kwargs):
        request.args, request.kwargs = request.original
        sender.backend.store_result(task_id, exception, "FAILURE", einfo.traceback, request)`
	for file, recipes := range map[string]int{
		"docs/agents.md": 2, "docs/task-queues.md": 1, "deploy/compose/worker/tasks.py": 1, "commands/e2e/testdata/interop/app.py": 1,
		"transport/console/agents_example.sh": 1, "transport/console/view/agent-setup.html": 2,
	} {
		text := strings.NewReplacer(`\n`, "\n", `\"`, `"`).Replace(string(testkit.Must(os.ReadFile("../../../" + file))))
		text = strings.NewReplacer("\n\n\n", "\n\n", "@signals.", "@").Replace(text)
		// Celery only logs the errors of a handler, so it would do nothing without its import.
		for _, part := range []string{handler, "from copy import deepcopy\n"} {
			if n := strings.Count(text, part); n != recipes {
				t.Errorf("%s has %q %d times, want it in each of its %d recipes", file, part, n, recipes)
			}
		}
	}
}
