package task_test

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestEveryRecipeWithExtendedResultsKeepsArguments(t *testing.T) {
	const handler = `task_prerun.connect
def keep_arguments(task, args, kwargs, **_):  # or a retry gets the arguments as the task changed them
    try:
        task.request.args, task.request.kwargs = deepcopy((args, kwargs))
    except Exception:
        pass  # a task whose arguments cannot be copied still runs`
	for file, recipes := range map[string]int{
		"docs/agents.md": 2, "docs/task-queues.md": 1, "deploy/compose/worker/tasks.py": 1, "commands/e2e/testdata/interop/app.py": 1,
		"transport/console/agents_example.sh": 1, "transport/console/view/agent-setup.html": 2,
	} {
		text := strings.ReplaceAll(string(testkit.Must(os.ReadFile("../../../"+file))), `\n`, "\n")
		// The handler swallows errors, so it would do nothing without its import.
		for _, part := range []string{handler, "from copy import deepcopy\n"} {
			if n := strings.Count(text, part); n != recipes {
				t.Errorf("%s has %q %d times, want it in each of its %d recipes", file, part, n, recipes)
			}
		}
	}
}
