package console_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestSearchFindsNamesAndPastedIDs(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.NewProject("shop")
	web, far, plaza := s.Mint("web-1"), s.MintIn("shop", "till"), s.Room("plaza").String()
	s.Mint("old-web-1")
	const task = "3c1aca06-52f1-4c7e-9d11-0123456789ab"
	uploadEvents(t, web, "task.succeeded", task, "mail")
	uploadEvents(t, web, "task.failed", hostile)
	uploadEvents(t, far, "task.started", "t-1")
	command := s.Issue(far, "cancel-task", map[string]any{"engine": "celery", "task_id": "t-1"}).ID
	v := signedIn(t, s, "viewer")
	first := regexp.MustCompile(`(?s)<div class="hits">.*?href="/console([^"]*)"`)
	for text, want := range map[string]string{
		"sched":                  "/p/default/schedules",
		"shop":                   "/p/shop/tasks",
		"WEB-1":                  "/p/default/agents/" + web.ID.String(),
		"mail":                   "/p/default/tasks?name=job.mail",
		"outb":                   "/p/default/tasks?queue=outbound",
		hostile:                  "/p/default/failures/",
		"celery:3c1a…":           "/p/default/tasks/celery/" + task,
		"celery:t-1":             "/p/shop/tasks/celery/t-1",
		command[:23]:             "/p/shop/commands/" + command,
		"laz":                    "/rooms/" + plaza,
		"plaza:12":               "/rooms/" + plaza,
		"audit":                  "/p/default/tasks?search=audit", // no page of a viewer
		"..:../agents":           "/p/default/tasks?search=",
		strings.Repeat("é", 300): "/p/default/tasks?search=",
	} {
		p := v.get("/search?project=default&q=" + url.QueryEscape(text)).shows()
		if got := first.FindStringSubmatch(p.html)[1]; !strings.HasPrefix(got, want) {
			t.Errorf("%q leads to %s, want %s", text, got, want)
		}
	}
	v.get("/search").shows("Failures Page")
}

func TestSearchFindsErrorMessagesAndInvitations(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.report("failed", "celery:t-1", map[string]any{"task_name": "charge", "exception": "Refused", "exception_message": "the gateway is down"})
	r.get("/search?q=Gateway").shows("2 results", "charge · Refused", "charge · failure")
	r.get(tasksAt+"?search=1003").shows("No tasks match", "errors, arguments and results at once")
	signedIn(t, r.s, "viewer").get("/search?q=invite").shows("0 results")
	admin := signedIn(t, r.s, "admin")
	admin.get(admin.get("/search?q=invite").target("/invitations")).shows("No open invitations")
}

func TestWordsExplainThemselves(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	for _, why := range []string{"expired", "stolen", "blocked"} {
		r.report("received", "celery:"+why, map[string]any{"task_name": "charge"})
		r.report("retried", "celery:"+why, map[string]any{"reason": "Busy: throttled"})
		r.report("failed", "celery:"+why, map[string]any{"exception": "Declined", "exception_message": why})
	}
	r.get(tasksAt + "/celery/stolen").shows("Busy: throttled")
	r.get("/p/default/bulk-retries/new?words=Declined+-expired").shows("Retry 2 tasks?")
	r.get(tasksAt + "?words=ann@example.com").shows("addresses are masked")
	r.get("/search?q=ann@example.com").shows("addresses are masked")
	r.get("/search?q=code+-9").shows("ambiguous")
	r.s.Do("GET", "/projects/default/tasks?words=code+-9", nil, http.StatusUnprocessableEntity, nil)
}

func TestWordsFindAnOrderAndARareName(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	for _, order := range []string{"81723", "817230"} {
		r.report("received", "celery:t"+order, map[string]any{"task_name": "charge", "args": []string{order}})
		r.report("failed", "celery:t"+order, map[string]any{"exception": "Refused"})
	}
	r.report("sent", "celery:rare", map[string]any{"task_name": "books.close_year"})
	r.get("/search?q=81723").shows("1 result").target("/tasks/celery/t81723")
	r.get("/search?q=close_year").shows("1 result").target("name=books.close_year")
	r.get(tasksAt+"?words=81723").shows("1 matching task", "All 1", "--words 81723").target(`bulk-retries/new\?words=81723`)
	r.get(tasksAt+"?words=8172").shows("No tasks match", "whole words")
	r.confirm(r.get("/p/default/bulk-retries/new?words=81723").shows("Retry 1 task?", "with the words"))
	r.s.Do("GET", "/projects/default/tasks?words=--", nil, http.StatusUnprocessableEntity, nil)
}
