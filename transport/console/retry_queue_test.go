package console_test

import "testing"

func TestDialogsAndCardsWarnOfARetryThatMayLeaveItsQueue(t *testing.T) {
	t.Parallel()
	const warning = "may be retried on another queue"
	r := newProposalRig(t)
	for id, queue := range map[string]string{"first": "eu", "eu1": "eu", "eu2": "eu", "home": "celery"} {
		r.report("received", "celery:"+id, map[string]any{"task_name": "pay", "queue": queue, "args": []string{id}, "kwargs": map[string]any{}})
		r.raise("celery:"+id, "pay")
	}
	r.confirm(r.get(tasksAt + "/celery/first/retry").lacks(warning)).shows()
	r.answer("retry_task", "again", "")
	r.report("received", "celery:again", map[string]any{"task_name": "pay", "queue": "celery"})

	r.get(tasksAt+"/celery/eu1/retry").shows("This task "+warning+", celery.", "task_routes").lacks("`task_routes`")
	r.get(tasksAt + "/celery/home/retry").lacks(warning)
	r.get("/p/default/bulk-retries/new?name=pay&state=failure").shows("2 tasks " + warning).lacks("`task_routes`")

	r.propose("retry", "home")
	r.olga.get(r.room).lacks(warning)
	r.propose("retry", "eu1")
	r.olga.get(r.room).shows("1 task "+warning, "task_routes")
	r.roomSays("1 task " + warning)
	r.propose("bulk_retry", "", "task_ids", []string{"eu1", "eu2", "home"})
	r.olga.get(r.room).shows("2 tasks " + warning)
	r.roomSays("2 tasks " + warning)
}
