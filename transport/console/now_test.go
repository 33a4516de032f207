package console_test

import (
	"html"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/transport/console"
)

// target is where the first link or button leads whose address matches.
func (p seen) target(pattern string) string {
	p.t.Helper()
	m := regexp.MustCompile(`(?:href|formaction)="` + console.Prefix + `([^"]*` + pattern + `[^"]*)"`).FindStringSubmatch(p.html)
	if m == nil {
		p.t.Fatalf("%s has no link like %s", p.path, pattern)
	}
	return html.UnescapeString(m[1])
}

func TestNowOfAnEmptyAppliance(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin := signedIn(t, s, "admin")
	admin.get("/").shows("Nothing needs attention.", "signalbox agents create web-1", "Connect a worker", "signalbox rooms create lobby").lacks("Throughput")
	signedIn(t, s, "viewer").get("/").shows("Watch a task queue").lacks("Connect a worker")
	admin.get("/p/default/waiting").shows("Nothing is pending.")
	admin.get("/p/default/commands").shows("No commands yet")
	s.Mint(hostile)
	admin.get("/").shows("Agent " + hostile + " has not connected yet")
	s.Room("plaza")
	admin.get("/").shows("All clear", "Watched: the server's database", "Not watched", "Problems notify nobody", "Rooms 1 plaza").
		lacks("Watch a task queue", "Celery beat")
}

func TestNowLeadsToTheReasons(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s, shop := sample.Start(t)
	shop.FillTasks()
	shop.FillRooms()
	shop.Report(hostile, "failure", "t-1")
	operator := signedIn(t, s, "operator")
	now := operator.get("/").shows("things need attention.", "billing.charge fails with ConnectionError", "37 failures", hostile+" fails", "Resolve Ignore Retry 37 tasks…",
		"1 scheduled run waits for an online rq agent", "1 command waits", "has no worker",
		"review-bot is not listening in releases", "Throughput", "Next scheduled run").lacks("build-bot")
	if text := now.text(); strings.Index(text, "has no worker") > strings.Index(text, " fails with ") {
		t.Errorf("a failure group comes before an outage: %s", text)
	}
	signedIn(t, s, "viewer").get("/").shows("billing.charge fails", "See why").lacks("Retry", "Resolve", "Ignore")

	operator.get("/p/default/waiting").shows("1 command, 1 scheduled run, 1 bulk retry, 1 queue without a worker.", "nightly-report", "Retry task").lacks("billing.charge")
	operator.get(now.target("/fires/")).shows("Run of nightly-report", "If nothing changes, it expires", "unavailable reports-1 It lists rq and is offline.")
	message := operator.get(now.target("/messages/")).shows("can you look at", "Queued for review-bot", "Start review-bot.", "Other agents in the room build-bot")
	operator.get(message.target("/messages/")).shows("Other agents in the room review-bot waiting")
	operator.get(operator.get("/p/default/fires?status=acked_success").target("/fires/")).shows("The task succeeded.")

	operator.post(now.target("/resolve"), "from", console.Prefix+"/").shows("Undo", hostile+" fails").lacks("billing.charge fails")

	// Neither person has a project, and only Ben is in the room.
	stranger(t, s).post("/in", "email", sample.BenEmail, "password", sample.Password).
		shows("1 thing needs attention.", "review-bot", "You are not in any project yet").lacks("signalbox status")
	shop.Call("POST", "/people", map[string]any{"name": "Kim", "email": "kim@shop.example", "password": sample.Password}, nil)
	kim := stranger(t, s)
	kim.post("/in", "email", "kim@shop.example", "password", sample.Password).shows("Nothing needs attention.").lacks("review-bot")
	kim.get(message.path).lacks("can you look at")
}

func TestNowCountsWhatIsLeftToRetry(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.fail("celery:first", "mail.send", "to")
	r.fail("celery:second", "mail.send", "cc")
	for _, step := range [][2]string{{"first", "Retry 2 tasks"}, {"second", "Retry 1 task"}} {
		r.get(r.get("/").shows("2 failures", step[1]+"…").target("/retry")).shows(step[1] + "?")
		r.confirm(r.get(tasksAt + "/celery/" + step[0] + "/retry"))
		r.answer("retry_task", step[0]+"-again", "")
	}
	r.get("/").shows("nothing left to retry", "Resolve").lacks("Retry")
}

func TestNowDoesNotCountALargeGroup(t *testing.T) {
	t.Parallel()
	s, shop := sample.Start(t)
	ids := make([]string, 501)
	for i := range ids {
		ids[i] = strconv.Itoa(i)
	}
	shop.FillTasks()
	shop.Report("mail.send", "failure", ids...)
	signedIn(t, s, "operator").get("/").shows("501 failures", "Retry…", "Retry 37 tasks…")
}
