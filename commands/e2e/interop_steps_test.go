//go:build interop

package e2e

import (
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestInteropOnlyAStepStaysUndoneAfterItsRetry(t *testing.T) {
	t.Parallel()
	r := newOrdersRig(t)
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

	for _, task := range tasks {
		r.says(cli.ExitOK, "completed", "tasks retry %s --wait", task.ID)
	}
	r.awaitOutput(`"total":3`, "tasks count --name app.once --state success")
	undone := string(r.says(cli.ExitOK, "", "tasks list --undone"))
	if strings.Contains(undone, alone.ID) || strings.Count(undone, "workflow_not_continued") != 2 {
		t.Fatalf("the undone tasks are %s", undone)
	}

	for _, step := range []celeryTask{chained, member} {
		cancel := "tasks settle celery:" + step.ID + " --project default"
		r.mentions("`signalbox "+cancel+"`", "tasks explain "+step.ID)
		r.says(cli.ExitOK, "", "%s --yes", cancel)
	}
	r.awaitOutput(`"total":0`, "tasks count --undone")
}

func TestInteropAnAddressInTheErrorHidesNoStep(t *testing.T) {
	t.Parallel()
	r := newOrdersRig(t)
	add := map[string]any{"task": "app.add", "args": []int{1, 2}, "kwargs": map[string]any{}, "options": map[string]any{}, "immutable": true}
	alone := newTask("app.once", "ann@example.com")
	chained := newTask("app.once", "joe@example.com")
	chained.Options = map[string]any{"chain": []any{add}}
	tasks := []celeryTask{alone, chained}
	r.send(tasks...)
	r.awaitSameStates(tasks, r.awaitCelery(tasks))

	for _, task := range tasks {
		shown := string(r.says(cli.ExitOK, "ValueError: [REDACTED]", "tasks show %s", task.ID))
		if strings.Contains(shown, "@example.com") {
			t.Errorf("the address is in %s", shown)
		}
		r.says(cli.ExitOK, "completed", "tasks retry %s --wait", task.ID)
	}
	r.awaitOutput(`"total":2`, "tasks count --name app.once --state success")
	undone := string(r.says(cli.ExitOK, "", "tasks list --undone"))
	if strings.Contains(undone, alone.ID) || strings.Count(undone, "workflow_not_continued") != 1 {
		t.Fatalf("the undone tasks are %s", undone)
	}
}
