package console_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestTaskAndFailurePages(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.get(tasksAt).shows("No tasks yet", "signalbox agents create web-1")
	r.get("/p/default/failures").shows("No open failures")
	r.get("/p/default/bulk-retries").shows("No bulk retries")

	r.fail("celery:first", "mail.send", "to")
	r.fail("celery:second", "mail.send", "to")
	r.fail("celery:id"+hostile, hostile, hostile)
	r.report("received", "celery:child", map[string]any{"task_name": "mail.log", "parent_task_id": "first", "root_task_id": "first",
		"args": make([]int, 40)})
	r.get(tasksAt).shows("4 tasks, of which 3 failed.", "Refused: no mail.send", hostile, "Retry selected")
	r.get(tasksAt+"?search=AIL.&state=failure&since=2h&worker=web@vm").shows("2 matching tasks.", "--since 2h").lacks("mail.log", hostile)
	for range 12 { // more than the limit on bulk actions, which a count does not use up
		r.get("/p/default/bulk-retries/new?since=soon").is(http.StatusUnprocessableEntity, "since")
	}
	r.get(tasksAt + "?name=mail").shows("No tasks match")
	for _, form := range []string{"/celery/first", "/celery:first", "/celery/fir"} {
		p := r.get(tasksAt+form).shows("on web@vm", "Refused: no mail.send", "task.started", "mail.send this task failure", "mail.log received").lacks("Cancel task")
		if p.path != tasksAt+"/celery/first" || strings.Count(p.html, "<mark>  File &#34;/srv/app/") != 1 {
			t.Errorf("%s leads to %s, or the application's frame is not marked", form, p.path)
		}
		if !regexp.MustCompile(`task.received .* task.started .* task.failed`).MatchString(p.text()) {
			t.Errorf("the events are out of order: %s", p.text())
		}
	}
	r.get(tasksAt+"/celery/none").is(http.StatusNotFound, "No worker has reported")
	if p := r.get(tasksAt + "/celery/child").shows("Cancel task"); !strings.Contains(p.html, `id="why"`) || !strings.Contains(p.html, `id="value-0">`) {
		t.Error("a waiting task is not explained, or its long arguments are not folded")
	}
	r.report("succeeded", "celery:large", map[string]any{"task_name": hostile, "result": strings.Repeat("x", 300000)})
	odd := tasksAt + "/celery/id" + url.PathEscape(hostile)
	for _, path := range []string{tasksAt, tasksAt + "/celery/large", odd, odd + "/retry", "/p/default/failures",
		r.failureOf(hostile), r.failureOf(hostile) + "/retry"} {
		if n := len(r.get(path).shows(hostile).html); n > 150000 {
			t.Errorf("%s has %d bytes", path, n)
		}
	}

	group := r.failureOf("mail.send")
	r.get(group[:len(group)-28]).shows("Failed 2 times, in send() of app/mail.py.", "Last 24 hours 2", "Only web@vm", "Only mail",
		"after web-1 connected", "Retry 2 failed tasks")
	signedIn(t, r.s, "admin").get(group).shows("Notify me when it happens again")
	r.post(group + "/ignore").shows("Ignored by operator")
	if p := r.post(group + "/resolve").shows("Resolved by operator"); !strings.Contains(p.html, group+`/ignore">Undo`) {
		t.Error("Undo does not lead back to ignored")
	}
	r.get("/p/default/failures").shows("1 open failure.").lacks("mail.send")
	r.get("/p/default/failures?state=any").shows("2 failures.", "resolved")
	r.fail("celery:third", "mail.send", "to")
	r.get(group).shows("It regressed")

	viewer := signedIn(t, r.s, "viewer")
	for _, path := range []string{tasksAt, tasksAt + "/celery/child", "/p/default/failures", group} {
		viewer.get(path).shows().lacks("Retry", "Resolve Ignore", "Cancel task", "Notify me")
	}
	for _, path := range []string{group + "/retry", group + "/resolve", tasksAt + "/celery/first/retry", tasksAt + "/celery/child/cancel"} {
		viewer.post(path).is(http.StatusForbidden)
	}
}

func TestRetryAndCancelOneTask(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.fail("celery:plain", "mail.send", "to")
	r.confirm(r.get(tasksAt + "/celery/plain/retry")).shows("Retry requested by operator")
	r.answer(`"override_args":null`, "", celeryLacks)
	r.answer(`"override_args":[7],"override_kwargs":{"to":1}`, "again", "")
	r.report("succeeded", "celery:again", map[string]any{})
	r.get(tasksAt+"/celery/plain").shows("Retried by operator", "The new task succeeded.").lacks("Could not")
	r.get(tasksAt + "/celery/again").shows("Retry of plain by operator")
	r.get(r.failureOf("mail.send")).shows("success Retried by operator").lacks("Retry 1")
	r.get(tasksAt + "/celery/plain/retry").shows("already retried by operator")

	r.fail("celery:masked", "mail.send", "password")
	r.confirm(r.get(tasksAt + "/celery/masked/retry").shows("masked or missing"))
	r.answer(`"override_args":null`, "", celeryLacks)
	r.get(tasksAt+"/celery/masked").shows("Could not be retried", "result_extended = True")
	dialog := r.get(tasksAt + "/celery/masked/retry")
	r.confirm(dialog).is(http.StatusUnprocessableEntity, "Replace [REDACTED]")
	r.confirm(dialog, "override_args", "7").is(http.StatusUnprocessableEntity, "Enter a JSON list")
	r.confirm(dialog, "override_kwargs", `{"password":"real"}`).shows()
	r.answer(`{"password":"real"}`, "n", "")

	r.fail("huey:h", "mail.huey", "to")
	r.confirm(r.get(tasksAt + "/huey/h/retry").shows("cannot look up"))
	r.answer(`"override_args":[7]`, "n", "")
	r.report("received", "huey:url", map[string]any{"args": []string{"https://u:hunter2@h"}, "kwargs": map[string]any{}})
	r.report("failed", "huey:url", map[string]any{})
	r.confirm(r.get(tasksAt + "/huey/url/retry").shows("the worker gets the real value").lacks("hunter2"))
	r.answer(`"override_args":["https://u:hunter2@h"]`, "n2", "")
	r.fail("arq:a", "mail.arq", "to")
	r.get(tasksAt + "/arq/a/retry").shows("No agent of this project can retry arq tasks")

	r.report("received", "celery:waits", map[string]any{})
	r.confirm(r.get(tasksAt + "/celery/waits/cancel")).shows()
	r.answer("cancel_task", "", "")

	r.disconnect()
	r.confirm(r.get(tasksAt + "/celery/plain/retry").shows("web-1 is offline")).shows("Waiting for the agent")
	if n := r.s.Count(`SELECT timeout_seconds FROM commands WHERE status = 'pending'`); n != 3600 {
		t.Errorf("the offline agent has %d s", n)
	}
}

func TestBulkRetryTakesWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	const start = "/p/default/bulk-retries/new"
	r := newTaskRig(t)
	for _, id := range []string{"a", "b", "c"} {
		r.fail("celery:"+id, "mail.send", id)
	}
	r.fail("huey:h", "other", "to")
	r.report("received", "celery:late", map[string]any{"task_name": "mail.send"})
	all := r.get(r.failureOf("mail.send") + "/retry").shows("Retry 3 tasks")
	r.get(start + "?search=mail&since=2h").shows("Retry 3 tasks")
	r.confirm(r.get(start).shows("which engine"), "engine", "huey").shows("one by one")
	r.get(start + "?engine=celery").shows("Failed tasks of celery")
	r.post(start+"?selected=true", "count", "3").is(http.StatusConflict, "No tasks selected")

	ticked := uuid.MustParse(r.s.Text(`SELECT hex(id) FROM tasks WHERE task_id = 'a'`)).String()
	one := r.confirm(r.get(start + "?selected=true&task=" + ticked).shows("Retry 1 task"))
	r.answer(`"task_id":"a"`, "", celeryLacks)
	r.answer(`"override_args":[7]`, "again", "")
	r.report("succeeded", "celery:again", map[string]any{})
	r.get(one.path).shows("1 of 1 task queued again. Outcome: 1 succeeded.", "retried succeeded")

	r.raise("celery:late", "mail.send")
	r.disconnect()
	all = r.confirm(all).is(http.StatusConflict, "has changed", "Retry 2 tasks", "Skipping 1 task", "waits for a worker")
	rest := r.confirm(all).shows("Retry of 2 tasks waiting", "by operator").lacks("late").path
	if twice := r.confirm(all).path; twice != rest {
		t.Errorf("a double click leads to %s and %s", rest, twice)
	}
	viewer := signedIn(t, r.s, "viewer")
	viewer.get(rest).shows("Waiting 2").lacks("Pause")
	viewer.post(rest + "/pause").is(http.StatusForbidden)
	r.post(rest+"/pause").shows("paused", "Resume", "Undo")
	r.get("/p/default/bulk-retries").shows("paused", "Selected tasks")
	r.post(rest + "/resume").shows("Pause").lacks("paused")
	r.confirm(r.get(rest + "/cancel").shows("2 waiting tasks")).shows("Cancelled 2").lacks("Pause")
}

func TestTasksStayWhenMoreThanAPageArrives(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v, web := signedIn(t, s, "viewer"), s.Mint("web")
	uploadEvents(t, web, "task.started", "first", "second")
	_, pin, _ := strings.Cut(v.get(tasksAt).html, ` data-pin="`)
	pin, _, _ = strings.Cut(pin, `"`)
	flood := make([]string, 120)
	for i := range flood {
		flood[i] = uuid.NewString()
	}
	uploadEvents(t, web, "task.started", flood...)
	v.get(tasksAt+"?pin="+pin).shows("2 tasks.", "job.first", "job.second", "+ newer")
}

func TestFailuresStayWhenMoreThanAPageArrives(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v, web := signedIn(t, s, "viewer"), s.Mint("web")
	uploadEvents(t, web, "task.failed", "first", "second")
	_, pin, _ := strings.Cut(v.get("/p/default/failures").html, ` data-pin="`)
	pin, _, _ = strings.Cut(pin, `"`)
	flood := make([]string, 120)
	for i := range flood {
		flood[i] = "flood" + string(rune('g'+i/12)) + string(rune('g'+i%12))
	}
	uploadEvents(t, web, "task.failed", flood...)
	v.get("/p/default/failures?pin="+pin).shows("2 open failures.", "job.first", "job.second", "120 newer")
}

func TestUndoIsNoComeback(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.fail("celery:first", "mail.send", "to")
	group := r.failureOf("mail.send")
	r.post(group + "/resolve").shows()
	r.s.Eventually("a failure opens the group again", func() bool {
		r.raise("celery:"+uuid.NewString(), "mail.send")
		return r.s.Count(`SELECT reopened FROM failure_groups`) == 1
	})
	r.get(group).shows("Regressed")
	r.post(group + "/ignore").shows()
	r.post(group+"/reopen").shows("First seen").lacks("Regressed", "regressed")
	var g shape.Failure
	var now shape.Attention
	r.s.Do("GET", "/projects"+strings.TrimPrefix(group, "/p"), nil, http.StatusOK, &g)
	if r.s.Do("GET", "/attention", nil, http.StatusOK, &now); !now.Items[0].Since.Std().Equal(g.FirstSeenAt.Std()) {
		t.Errorf("fails since %v, first seen %v", now.Items[0].Since.Std(), g.FirstSeenAt.Std())
	}
}

func TestCountsSayWhenTheyBeganWithAnUpgrade(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.fail("celery:first", "mail.send", "to")
	r.get("/").shows("in the last hour")
	r.s.Stop()
	r.s.Write(`INSERT INTO trend_starts SELECT project_no, max(occurred_at) FROM events`)
	r.s.Restart()
	r.get("/").shows("since the upgrade").lacks("in the last hour")
	r.get(r.failureOf("mail.send")).shows("Since the upgrade").lacks("Last 24 hours")
}
