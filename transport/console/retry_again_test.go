package console_test

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestASecondDialogWithOtherArgumentsNeedsItsTick(t *testing.T) {
	r := newTaskRig(t)
	r.fail("celery:order", "charge", "user")
	const dialog = tasksAt + "/celery/order/retry"
	earlier := r.get(dialog).lacks("Run it again")
	r.confirm(r.get(dialog))
	r.answer("retry_task", "second", "")
	r.report("succeeded", "celery:second", map[string]any{})

	for _, second := range []seen{earlier, r.get(dialog)} {
		if refused := r.confirm(second, "override_args", "[8]", "again", ""); !strings.Contains(refused.html, "othing was retried") {
			t.Error("a second retry was not refused")
		}
	}
	const sent = `SELECT count(*) FROM commands WHERE action = 'retry_task'`
	if n := r.s.Count(sent); n != 1 {
		t.Fatalf("%d retries were sent", n)
	}
	r.confirm(r.get(dialog).shows("Run it again"), "again", "on")
	if n := r.s.Count(sent); n != 2 {
		t.Errorf("with the tick, %d retries were sent", n)
	}
}

func TestEditingTheArgumentsKeepsTheKeywordArguments(t *testing.T) {
	r := newTaskRig(t)
	note := strings.Repeat("a long note ", 500) + "\u202e\u0085"
	r.report("received", "celery:order", map[string]any{"task_name": "charge", "args": []int{7}, "kwargs": map[string]string{"note": note}})
	r.raise("celery:order", "charge")
	r.confirm(r.get(tasksAt+"/celery/order/retry"), "override_args", "[8]")

	var sent struct {
		Args   []int             `json:"override_args"`
		Kwargs map[string]string `json:"override_kwargs"`
	}
	if err := json.Unmarshal(r.nextCommand("retry_task").Parameters, &sent); err != nil || len(sent.Args) != 1 || sent.Args[0] != 8 || sent.Kwargs["note"] != note {
		t.Errorf("the agent got %+v, %v", sent, err)
	}
}

func TestArgumentsThatAreOnlyTextDoNotLookAbsent(t *testing.T) {
	r := newTaskRig(t)
	r.report("received", "celery:order", map[string]any{"task_name": "charge", "args": "(7,)", "kwargs": "{'currency': Euro()}"})
	r.raise("celery:order", "charge")
	r.get(tasksAt+"/celery/order/retry").shows("Recorded only as text", "Euro()")
}
