package task_test

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
)

func TestEveryRecipeWithExtendedResultsKeepsArguments(t *testing.T) {
	_, handler, _ := strings.Cut(task.KeepArgumentsRecipe, "@")
	for file, recipes := range map[string]int{
		"docs/agents.md": 2, "docs/task-queues.md": 0, "deploy/compose/worker/tasks.py": 1, "commands/e2e/testdata/interop/app.py": 1,
		"transport/console/agents_example.sh": 1, "transport/console/view/agent-setup.html": 2,
	} {
		text := string(testkit.Must(os.ReadFile("../../../" + file)))
		if strings.HasSuffix(file, ".html") {
			text = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\"`, `"`).Replace(text)
		}
		text = strings.NewReplacer("\n\n\n", "\n\n", "@signals.", "@").Replace(text)
		// Celery only logs the errors of a handler, so it would do nothing without its import.
		for _, part := range []string{handler, "import re\n", "from copy import deepcopy\n"} {
			if n := strings.Count(text, part); n != recipes {
				t.Errorf("%s has %q %d times, want it in each of its %d recipes", file, part, n, recipes)
			}
		}
	}
}
