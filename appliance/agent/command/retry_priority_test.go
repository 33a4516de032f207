package command_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// failedWith stores failed tasks as a database holds them that did not note whether a priority was reported.
func (r *commandRig) failedWith(engine, priority string, ids ...string) {
	r.t.Helper()
	r.setup(func(tx *store.Tx) error {
		for _, id := range ids {
			if _, err := tx.Exec(`INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at)
				VALUES (?, ?, ?, ?, 'n', 'failure', ?, 0, 0)`, uuid.New(), r.project.No, engine, id, priority); err != nil {
				return err
			}
		}
		return nil
	})
}

func TestRetryPriorityOfStoredTasks(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	for i, tc := range []struct{ engine, stored, given, want string }{
		{"celery", "normal", `null`, `null`},
		{"celery", "low", `null`, `"low"`},
		{"celery", "high", `"normal"`, `"normal"`},
		{"huey", "normal", `null`, `null`},
		{"dramatiq", "high", `null`, `null`},
		{"dramatiq", "high", `"low"`, `"low"`},
	} {
		id := fmt.Sprint("t", i)
		r.failedWith(tc.engine, tc.stored, id)
		c := r.issue("retry_task", fmt.Sprintf(`{"engine":%q,"task_id":%q,"priority":%s,"override_args":[],"override_kwargs":{}}`,
			tc.engine, id, tc.given))
		if !strings.Contains(string(c.Payload), `"priority":`+tc.want) {
			t.Errorf("%+v: %s", tc, c.Payload)
		}
	}
}

func TestRetryPrioritiesDoNotSpoilARepeat(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	req, key := r.request("bulk_retry", `{"filter":{"engine":"celery","task_ids":["t"]}}`), "once"
	req.IdempotencyKey = &key
	if _, err := r.cmds.Issue(t.Context(), r.by, req); err != nil {
		t.Fatal(err)
	}
	r.failedWith("celery", "high", "t")
	if again, err := r.cmds.Issue(t.Context(), r.by, req); err != nil || !again.Replayed {
		t.Errorf("replayed: %v, %v", again.Replayed, err)
	}
	req.Payload = []byte(`{"filter":{"engine":"celery","task_ids":["other"]}}`)
	_, err := r.cmds.Issue(t.Context(), r.by, req)
	wantFault(t, err, fault.Conflict)
}

func TestRetryPrioritiesMustFitIntoTheCommand(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	ids := make([]string, 700)
	for i := range ids {
		ids[i] = fmt.Sprintf("%0200d", i)
	}
	r.failedWith("celery", "high", ids...)
	list, _ := json.Marshal(ids)
	_, err := r.cmds.Issue(t.Context(), r.by, r.request("bulk_retry", `{"filter":{"engine":"celery","task_ids":`+string(list)+`}}`))
	if !fault.Is(err, fault.Invalid) || fault.Details(err)["field"] != "filter.task_ids" {
		t.Errorf("got %v", err)
	}
}

func TestRetryPriorityThatTheAgentWouldDropIsRefused(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	for _, tc := range []struct {
		engine, priority string
		refused          bool
	}{
		{"celery", "5", true},
		{"celery", "urgent", true},
		{"celery", "critical", false},
		{"celery", " High ", false},
		{"celery", "", false},
		{"rq", "high", true},
		{"rq", "normal", false},
		{"huey", "5", false},
	} {
		_, err := r.cmds.Issue(t.Context(), r.by, r.request("retry_task",
			fmt.Sprintf(`{"engine":%q,"task_id":"t","again":true,"priority":%q,"override_args":[],"override_kwargs":{}}`, tc.engine, tc.priority)))
		if (err != nil) != tc.refused || tc.refused && fault.Details(err)["field"] != "priority" {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
