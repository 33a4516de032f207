package console_test

import "testing"

func TestABulkRetrySaysWhatIsUndoneAndRetriesWhatFailedAgain(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.report("sent", "celery:a", map[string]any{"task_name": "mail.send", "parent_task_id": "first"})
	for _, id := range []string{"a", "b", "c"} {
		r.fail("celery:"+id, "mail.send", id)
	}
	first := r.confirm(r.get("/p/default/bulk-retries/new?name=mail.send")).path
	for _, id := range []string{"a", "b", "c"} {
		r.answer(`"task_id":"`+id+`"`, id+"2", "")
	}
	r.report("succeeded", "celery:a2", map[string]any{"task_name": "mail.send"})
	r.report("succeeded", "celery:c2", map[string]any{"task_name": "mail.send"})
	r.fail("celery:b2", "mail.send", "b")
	r.fail("celery:other", "mail.send", "other")
	r.s.Eventually("the bulk retry has ended", func() bool { return r.s.Count(`SELECT count(*) FROM bulk_retries WHERE is_open`) == 0 })

	page := r.get(first).shows("incomplete", "Outcome: 2 succeeded, 1 failed again.", "1 task may be a step of a workflow")
	r.get(page.leads("Failed again 1")).shows("retried failed again").lacks("retried succeeded")
	dialog := r.get(page.leads("Retry 1 task that failed again…")).shows("Retry 1 task?", "--failed-again-in")
	r.confirm(dialog).shows("Tasks that failed again in bulk retry")
	r.answer(`"task_id":"b2"`, "b3", "")
	r.get(first).shows("Outcome: 2 succeeded, 1 failed again. A later retry has taken up 1 task.").lacks("that failed again")
	r.report("succeeded", "celery:b3", map[string]any{"task_name": "mail.send"})
	r.get(r.get(first).shows("Outcome: 2 succeeded, 1 failed again.").addressOf("View undone tasks")).shows("1 matching task", "Workflow may be unfinished")
}
