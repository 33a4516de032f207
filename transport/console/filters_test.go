package console_test

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

// TestSearchSaysHowFarBackItWent has one rare task and one rare command beyond what a first page looks at.
func TestSearchSaysHowFarBackItWent(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "operator")
	s.WriteHistory(15_004)
	older := func(p seen) seen {
		t.Helper()
		return v.get(p.shows("Searched back to", "Search older").target("cursor=")).lacks("Searched back to")
	}
	older(v.get(tasksAt + "?search=rare").shows("The latest 3 matching tasks")).shows("1 older matching task")
	older(v.get(tasksAt + "?search=none").shows("No recent tasks match")).shows("No more tasks match")
	older(v.get("/p/default/commands?status=failed").lacks("00000000-0000")).shows("00000000-0000")
	older(v.get("/p/default/commands?status=timeout").shows("No recent commands match")).shows("No more commands match")
	scanning := v.get(tasksAt+"?search=rare").shows("All 3+", "Revoked 3+")
	if strings.Contains(scanning.html, `id="live"`) {
		t.Error("a live page would repeat the scan")
	}
	v.get(tasksAt+"?queue=default&worker=web@vm").shows("All 14,997+", "Count all")
	v.get(tasksAt+"?words=receipt").shows("All 15,000+", "Count all")
	v.get(tasksAt + "?queue=default").shows("Next page").lacks("Searched back to")

	v.get("/search?q=00000002-0000-4000-8000-00000000cafe").shows("1 result", "app.task2").lacks("searched back to")
	part := v.get("/search?q=00000002-0000").shows("0 results", "Tasks were searched back to")
	v.get(part.target("cursor=")).shows("1 older matching task", "app.task2")

	v.get("/p/default/bulk-retries/new?state=revoked").shows("4 tasks")
}
