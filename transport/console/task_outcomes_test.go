package console_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

const inDefault = "/projects/default"

func newClockedTaskRig(t *testing.T) *taskRig {
	return newTaskRig(t, appliancetest.WithFakeClock(time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)))
}

func (r *taskRig) wantTasks(query, want string) {
	r.t.Helper()
	var found shape.Page[shape.Task]
	r.s.Do("GET", inDefault+"/tasks?"+query, nil, http.StatusOK, &found)
	var ids []string
	for _, t := range found.Items {
		ids = append(ids, t.TaskID)
	}
	if got := strings.Join(ids, " "); got != want {
		r.t.Errorf("tasks with %s: %q, want %q", query, got, want)
	}
}

func (r *taskRig) startBulkRetry(engine string, ids ...string) (page string) {
	r.t.Helper()
	var b shape.BulkRetry
	body := shape.NewBulkRetry{Filter: shape.BulkRetryFilter{Engine: engine, TaskIDs: ids}, ConfirmCount: new(len(ids))}
	if err := r.s.Try("POST", inDefault+"/bulk-retry-requests", body, &b); err != nil {
		r.t.Fatal(err)
	}
	return "/p/default/bulk-retries/" + b.ID
}

func TestASettledTaskIsLeftAlone(t *testing.T) {
	t.Parallel()
	r := newClockedTaskRig(t)
	r.fail("celery:a", "mail.send", "to")
	r.fail("celery:b", "mail.send", "cc")
	r.report("started", "celery:runs", map[string]any{"task_name": "mail.send"})
	const a = "/p/default/tasks/celery/a"
	signedIn(t, r.s, "viewer").get(a).lacks("Mark as settled")
	r.get(a).shows("Mark as settled")
	r.post(a+"/settle").shows("A user has settled this task", "Unsettle")
	r.s.Do("POST", inDefault+"/tasks/celery/runs/settle", nil, http.StatusConflict, nil)
	r.wantTasks("undone=true", "b")
	if commands, audited := r.s.Count(`SELECT count(*) FROM commands`), r.s.Count(`SELECT count(*) FROM audit_log WHERE action = 'task.settled'`); commands != 0 || audited != 1 {
		t.Errorf("%d commands, %d audit rows", commands, audited)
	}
	var plan shape.BulkPlan
	everything := shape.NewBulkRetry{Filter: shape.BulkRetryFilter{State: "failure"}, DryRun: true}
	everything.SkipRetried, everything.SkipUnconfirmed = new(false), new(false)
	if r.s.Do("POST", inDefault+"/bulk-retry-requests", everything, http.StatusOK, &plan); plan.Count != 1 || plan.Skipped[0].Reason != "settled" {
		t.Errorf("a bulk retry would take %+v", plan)
	}

	r.post(a + "/unsettle").lacks("A user has settled this task")
	r.wantTasks("undone=true", "b a")
	r.post(a + "/settle").shows()
	r.confirm(r.get(a+"/retry").shows("A user has settled this task"), "again", "true").lacks("A user has settled this task")
	r.answer("retry_task", "a2", "")
	r.fail("celery:a2", "mail.send", "to")
	r.wantTasks("undone=true", "a2 b")
	r.post(a + "/settle").shows() // the original stands for its retries
	r.wantTasks("undone=true", "b")

	r.post("/p/default/tasks/celery/b/settle").shows()
	r.wantTasks("undone=true", "")
	r.s.Clock.Advance(5 * time.Second)
	r.fail("celery:b", "mail.send", "cc")
	r.wantTasks("undone=true", "b")
}

func TestOnlyAReportedPriorityIsShown(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.report("received", "celery:plain", map[string]any{"task_name": "mail.send"})
	r.report("received", "celery:marked", map[string]any{"task_name": "mail.send", "priority": "normal"})
	r.get("/p/default/tasks/celery/plain").lacks("Priority")
	r.get("/p/default/tasks/celery/marked").shows("Priority normal")
	if _, csv := r.s.Admin("GET", inDefault+"/tasks?format=csv&fields=task_id,priority", nil); !strings.Contains(string(csv), "marked,normal") ||
		strings.Contains(string(csv), "plain,normal") {
		t.Errorf("export: %s", csv)
	}
}

func TestAnExpectedTaskThatStopsComingIsOverdue(t *testing.T) {
	t.Parallel()
	r := newClockedTaskRig(t)
	r.fail("celery:a", "mail.send", "to")
	const a = "/p/default/tasks/celery/a"
	r.get(a).shows("Expect this task every…")
	r.post(a+"/expect", "expression", "often").is(http.StatusUnprocessableEntity)
	record := r.post(a+"/expect", "expression", "10m").shows("now expects mail.send").lacks("Run now", "No agent")
	r.get(a).lacks("Expect this task every…")
	isOverdue := func(after time.Duration) bool {
		for range after / time.Minute {
			r.s.Clock.Advance(time.Minute)
		}
		_, body := r.s.Admin("GET", "/attention", nil)
		return strings.Contains(string(body), "expect:mail.send")
	}
	if isOverdue(14*time.Minute) || !isOverdue(4*time.Minute) {
		t.Error("not overdue exactly after the interval and the grace period")
	}
	r.ws = appliancetest.Connect(t, r.s.Mint("web-2").Config)
	r.report("received", "celery:b", map[string]any{"task_name": "mail.send", "args": []int{8}, "kwargs": map[string]int{}})
	if isOverdue(time.Minute) {
		t.Error("a task with other arguments does not end the alert")
	}
	r.post(record.path + "/disable").shows("is disabled")
	r.post(record.path + "/delete").shows("Deleted expect:mail.send")
}

func TestAScheduleForAMistypedTaskGetsAWarning(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.fail("celery:a", "mail.send", "to")
	warnings := func(body shape.NewSchedule) string {
		var s shape.WrittenSchedule
		r.s.Do("POST", inDefault+"/schedules", body, http.StatusCreated, &s)
		return strings.Join(s.Warnings, " ")
	}
	own := func(name string) shape.NewSchedule {
		body := shape.ExpectTask("celery", name, "1h")
		body.Scheduler = ""
		return body
	}
	for _, c := range []struct {
		body shape.NewSchedule
		want string
	}{
		{own("mail.send"), ""},
		{own("reports.nightly"), ""},
		{own("mail.sned"), "No recent celery task has the name mail.sned. Did you mean mail.send?"},
		{shape.ExpectTask("celery", "reports.nightly", "1h"), "No recent celery task has the name reports.nightly. Check its name."},
	} {
		if got := warnings(c.body); got != c.want {
			t.Errorf("%s: %q, want %q", *c.body.TaskName, got, c.want)
		}
	}
	r = newSubmitRig(t) // its worker has registered mail.send
	if got := warnings(own("reports.weekly")); !strings.HasPrefix(got, "No online worker is known to have the task reports.weekly") {
		t.Errorf("with a list of registered tasks: %q", got)
	}
}

func TestLaterRetriesLeaveABulkRetrysResult(t *testing.T) {
	t.Parallel()
	for name, retriedAs := range map[string][2]string{"under new ids": {"a2", "a3"}, "under its own id": {"a", "a"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newClockedTaskRig(t)
			r.fail("celery:other", "mail.send", "cc")
			r.fail("celery:a", "mail.send", "to")
			refused := r.startBulkRetry("celery", "a")
			r.answer("retry_task", "", "the broker is away")
			r.get(r.get(refused).addressOf("View undone tasks")).shows("1 matching task").lacks("Retry all")

			failed := r.startBulkRetry("celery", "a")
			r.answer("retry_task", retriedAs[0], "")
			r.s.Clock.Advance(5 * time.Second)
			r.fail("celery:"+retriedAs[0], "mail.send", "to")
			r.wantTasks("undone=true&bulk_retry="+refused[strings.LastIndexByte(refused, '/')+1:], retriedAs[0])

			r.confirm(r.get("/p/default/tasks/celery/"+retriedAs[0]+"/retry"), "again", "true")
			r.answer("retry_task", retriedAs[1], "")
			r.s.Clock.Advance(5 * time.Second)
			r.report("succeeded", "celery:"+retriedAs[1], nil)
			r.get(refused).shows("Not retried 1").lacks("Succeeded")
			r.get(failed).shows("Outcome: 1 failed again").lacks("Succeeded")
			r.get(r.get(failed).addressOf("View undone tasks")).shows("No tasks match")
		})
	}
}

func TestAnUnconfirmedRetryEndsWithItsSuccess(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{"a": "Retry succeeded", "new": "Retry seems to have succeeded"} {
		r := newClockedTaskRig(t)
		r.fail("celery:a", "mail.send", "to")
		const a = "/p/default/tasks/celery/a"
		r.confirm(r.get(a + "/retry"))
		r.answerWith("retry_task", indeterminate)
		r.s.Clock.Advance(5 * time.Second)
		for _, task := range []struct{ id, keyword string }{{"unrelated", "cc"}, {id, "to"}} {
			r.get(a).shows("Retry unconfirmed")
			r.report("received", "celery:"+task.id, map[string]any{"task_name": "mail.send", "args": []int{7}, "kwargs": map[string]int{task.keyword: 1}})
			r.report("succeeded", "celery:"+task.id, nil)
		}
		r.get(a).shows(want).lacks("Retry unconfirmed")
		r.get("/p/default/tasks").lacks("Retry unconfirmed")
	}
}

func TestRowsHaveArgumentsAndErrorsForPhones(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.fail("celery:a", "mail.send", "to")
	page := r.get("/p/default/tasks")
	if arguments, failure := page.capture(`<code class="narrow muted">([^<]*)`), page.capture(`<small class="narrow bad">([^<]*)`); !strings.HasPrefix(arguments, "[7]") ||
		!strings.HasPrefix(failure, "Refused") {
		t.Errorf("arguments %q, error %q", arguments, failure)
	}
}
