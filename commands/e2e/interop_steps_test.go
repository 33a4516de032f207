//go:build interop

package e2e

import (
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestInteropOnlyARebuiltStepStaysUndone(t *testing.T) {
	t.Parallel()
	r := newOrdersRig(t)
	r.says(cli.ExitOK, `"control":true`, "brokers set --control --url %s", r.redisURL())
	add := map[string]any{"task": "app.add", "args": []int{1, 2}, "kwargs": map[string]any{}, "options": map[string]any{}, "immutable": true}
	alone := newTask("app.once", "alone")
	alone.Options = map[string]any{"link_error": add}
	chained := newTask("app.once", "chained")
	chained.Options = map[string]any{"link_error": add, "chain": []any{add}}
	member := newTask("app.once", "member")
	member.Options = map[string]any{"link_error": add, "chord": add}
	tasks := []celeryTask{alone, chained, member}
	r.send(tasks...)
	r.awaitSameStates(tasks, r.awaitCelery(tasks))
	r.awaitOutput(`"total":3`, "tasks count --name app.add --state success")

	r.awaitOutput(`"reason":"chord"`, "bulk-retries start --name app.once --dry-run")
	r.says(cli.ExitConflict, "--rebuild", "tasks retry %s", member.ID)
	r.says(cli.ExitConflict, "steps of a chain wait for it", `tasks retry %s --args ["chained"] --kwargs {}`, chained.ID)
	r.says(cli.ExitOK, `"exact":true`, "tasks retry %s --wait", alone.ID)
	r.says(cli.ExitOK, "completed", "tasks retry %s --wait --rebuild", member.ID)
	r.says(cli.ExitOK, "completed", `tasks retry %s --wait --rebuild --args ["chained"] --kwargs {}`, chained.ID)
	r.awaitOutput(`"total":3`, "tasks count --name app.once --state success")
	undone := string(r.says(cli.ExitOK, "", "tasks list --undone"))
	if strings.Contains(undone, alone.ID) || strings.Count(undone, "workflow_not_continued") != 2 {
		t.Fatalf("the undone tasks are %s", undone)
	}

	for _, step := range []celeryTask{chained, member} {
		cancel := "tasks settle celery:" + step.ID + " --project default"
		r.mentions("`signalbox "+cancel+"`", "tasks explain "+step.ID)
		r.says(cli.ExitOK, "", "%s", cancel)
	}
	r.awaitOutput(`"total":0`, "tasks count --undone")
}
