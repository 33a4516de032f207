package console_test

import "testing"

func TestTheTasksPageListsWhatIsUndone(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	for _, id := range []string{"a", "b"} {
		r.fail("celery:"+id, "mail.send", "order_"+id)
	}
	bulk := r.confirm(r.get("/p/default/bulk-retries/new?undone=true")).path
	for _, id := range []string{"a", "b"} {
		r.answer(`"task_id":"`+id+`"`, id+"2", "")
	}
	r.report("succeeded", "celery:a2", map[string]any{"task_name": "mail.send"})
	r.fail("celery:b2", "mail.send", "order_b")
	r.s.Eventually("the bulk retry has ended", func() bool { return r.s.Count(`SELECT count(*) FROM bulk_retries WHERE is_open`) == 0 })

	group := r.failureOf("mail.send")
	for _, from := range []string{bulk, group} {
		r.get(r.get(from).leads("View undone tasks")).shows("1 matching task.", "order_b", "Not done", "--undone").lacks("order_a")
	}
	r.post(group + "/resolve").shows("But 1 task is not done.")

	r.confirm(r.get(bulk + "/retry"))
	r.answer(`"task_id":"b2"`, "b3", "")
	r.report("succeeded", "celery:b3", map[string]any{"task_name": "mail.send"})
	r.get(tasksAt + "?undone=true").shows("No tasks match")
	r.get(tasksAt + "/celery/b").shows("the last retry succeeded").lacks("failed too")
}
