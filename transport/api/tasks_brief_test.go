package api

import (
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/access"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

func TestBriefTasksWithGroupAndRetry(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.failTask("t-1", "billing.charge", "Declined")
	g.failTask("t-2", "billing.charge", "Declined")
	g.failTask("t-3", "billing.charge", "Timeout")
	g.issue("t-1")
	g.must(g.db.Update(t.Context(), "test", func(tx *store.Tx) error {
		if _, err := tx.Exec(`UPDATE tasks SET worker_name = 'w', traceback = hex(zeroblob(500000))`); err != nil {
			return err
		}
		_, err := tx.Exec(`UPDATE commands SET action = 'retry_task', retry_engine = 'celery', status = 'completed', completed_at = 1,
			result = '{"new_task_id":"t-3"}' WHERE target_id = 'celery:t-1'`)
		if err != nil {
			return err
		}
		_, err = tx.Exec(`INSERT INTO task_retries (project_no, engine, task_id, command_no, named_task_id, state, new_task_id)
			SELECT project_no, 'celery', 't-1', command_no, 't-1', 'retried', 't-3' FROM commands`)
		return err
	}))
	const base = "/projects/one"
	var first, made shape.TaskRelated
	g.ok(200, "GET", base+"/tasks/celery/t-1/related", "", &first)
	g.ok(200, "GET", base+"/tasks/celery/t-3/related", "", &made)
	if len(first.Retries) != 1 || *first.Retries[0].NewTaskState != "failure" || first.RetryOf != nil || made.RetryOf.TaskID != "t-1" {
		t.Fatalf("original %+v, its retry %+v", first, made)
	}
	var page shape.Page[shape.TaskBrief]
	list := base + "/tasks?brief=true&failure=" + *first.FailureID
	got := g.ok(200, "GET", list, "", &page)
	if len(got.body) > 2000 || len(page.Items) != 2 || *page.Items[0].Exception != "Declined: no t-2" || *page.Items[1].Retry.NewTaskID != "t-3" {
		t.Errorf("list %.2000s", got.body)
	}
	tasksOnly := g.key(access.NewAPIKey{Role: access.Viewer, Scopes: []string{"tasks:read"}})
	if got := g.do(tasksOnly, "GET", list, ""); got.status != 200 || strings.Contains(got.body, "command_id") {
		t.Errorf("without commands:read: %s", got.body)
	}
	var group shape.FailureDetail
	g.ok(200, "GET", base+"/failures/"+*first.FailureID, "", &group)
	if c := group.InCommon; c.Tasks != 2 || c.Retryable != 1 || !slices.Equal(c.Workers, []shape.TaskShare{{Name: "w", Tasks: 2}}) {
		t.Errorf("in common: %+v", c)
	}
	if got := g.do(tasksOnly, "GET", base+"/task-names", ""); strings.Count(got.body, "billing.charge") != 1 {
		t.Errorf("names: %s", got.body)
	}
}
