package console_test

import (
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
