package console_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
)

func TestAPastDayAfterABacklog(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "operator")
	d := deploy(t, s, s.Mint("web").Config)
	const then, day = 48 * time.Hour, "since=60h&until=36h"
	waiting := d.ended("received", "charge", "a@vm", then)
	waiting.Data = `{"args":[169500],"task_name":"charge"}`
	d.report(waiting, d.ended("started", "charge", "a@vm", then), d.ended("revoked", "charge", "b@vm", then),
		d.ended("failed", "charge", "b@vm", then), d.ended("succeeded", "charge", "b@vm", then), d.ended("failed", "charge", "a@vm", 0),
		d.ended("failed", "other", "a@vm", 2*then), d.ended("failed", "other", "a@vm", 0))

	v.get("/p/default/tasks?"+day).shows("No tasks match", "Show what ran in it")
	v.get("/p/default/tasks?time=activity&"+day).shows("All 5 ", "Received 1", "Started 1", "Revoked 1", "Last active")
	v.get("/p/default/tasks?time=finished&" + day).shows("All 2 ")
	v.get("/p/default/tasks?worker=b@vm").shows("All 2 ").lacks("Revoked 1")

	const retry = "/p/default/bulk-retries/new?"
	v.get(retry+"since=1h").shows("Retry 4 tasks", "includes 2 tasks that ran outside", "--time activity")
	v.get(retry+day).shows("Nothing to retry", "misses at least 1 task")
	v.get(retry + "since=1h&time=activity").shows("Retry 2 tasks").lacks("arrived")
	v.get(retry + "since=7d").lacks("arrived")

	failures := v.get("/p/default/failures?" + day)
	failures.shows("1 failure.", "2 in all", "--until 36h")
	if !strings.Contains(failures.html, `since=60h&amp;time=activity&amp;until=36h">1</a>`) {
		t.Errorf("the count is not that of the day, or its link drops the dates: %s", failures.html)
	}
	v.get("/search?q=169500").shows("Show all tasks that mention").lacks("Search all task names")
}

func TestAFailureKeepsItsPeriod(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "operator")
	d := deploy(t, s, s.Mint("web").Config)
	fail := func(message string, ago time.Duration) (taskPage string) {
		e := d.ended("failed", "charge", "a@vm", ago)
		e.Data = `{"exception":"CardDeclined","exception_message":"` + message + `","task_name":"charge"}`
		d.report(e)
		return "/p/default/tasks/celery/" + e.TaskID
	}
	follow := func(html, path string) string {
		t.Helper()
		link := regexp.MustCompile(`/p/default/failures/` + path + `\?[^"]+`).FindString(html)
		if link == "" {
			t.Fatalf("no link with the period: %s", html)
		}
		return strings.ReplaceAll(link, "&amp;", "&")
	}
	v.get(fail("[REDACTED]", 96*time.Hour)).shows("before sending")
	v.get(fail("card expired for bob@example.com", 48*time.Hour)).lacks("before sending")
	fail("insufficient funds", 0)

	list := v.get("/p/default/failures?since=60h&until=36h")
	list.shows("card expired").lacks("insufficient")
	group := v.get(follow(list.html, `[0-9a-f-]+`))
	group.shows("card expired", "Retry 1 failed task", "Show all time").lacks("insufficient")
	v.get(follow(group.html, `[0-9a-f-]+/retry`)).shows("Retry 1 task", "selected period")
	v.get("/p/default/tasks?words=declined").shows("All 3 ")
	v.get("/p/default/tasks?since=36h&until=60h").shows("period is empty")
}
