package console_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/transport/api/shape"
	"signalbox/transport/console"
)

func isHeldPage(path string) bool { return strings.HasPrefix(path, "/held") }

func TestHeldWorkIsRunAndSkipped(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	for _, name := range []string{"invoices", "reminders", "<b>report</b>"} {
		s.Do("POST", "/projects/default/schedules", map[string]any{"name": name, "engine": "celery", "kind": "clocked",
			"expression": s.Now().Add(time.Minute), "task_name": "a.b"}, 201, nil)
	}
	backup := t.TempDir() + "/backup.db"
	s.Do("POST", "/backup", map[string]any{"path": backup}, 200, nil)
	s.Stop()
	s.Clock.Advance(time.Hour)
	if err := os.Rename(backup, s.DatabasePath()); err != nil {
		t.Fatal(err)
	}
	s.Restart()
	var held shape.Held
	s.Do("GET", "/held", nil, 200, &held)

	pages := browser.Enter(t, sample.Open(t, s.URL(), s.Config.DataDir), s.URL()+console.Prefix, nil, "operator").Tour()
	for _, fault := range browser.Faults(pages) {
		t.Error(fault)
	}
	if slices.ContainsFunc(browser.Unvisited(pages), isHeldPage) {
		t.Error("nothing leads to a page of held work")
	}

	viewer, v := signedIn(t, s, "viewer"), signedIn(t, s, "operator")
	viewer.get("/held").shows("invoices", "<b>report</b>").lacks("Run", "Skip all")
	viewer.post("/held/run", "items", "3").is(409)
	v.get("/").shows("3 items are held after a restore", "Review")
	v.get("/held").shows("Scheduled run", "Run all", "Skip all", "The backup was made at")
	one := "/held/run?id=" + held.Items[1].ID
	v.get(one).shows("Run scheduled run invoices?")
	v.post(one, "items", "1").shows("Released 1 item to run.").lacks("invoices")
	v.post("/held/skip", "items", "3").is(409, "has changed")
	v.post("/held/skip", "items", "2").shows("Skipped 2 items.", "Nothing is held.")
	if got := s.Text(`SELECT group_concat(status) FROM (SELECT status FROM fires ORDER BY 1)`); got != "buffer_expired,buffer_expired,buffered" {
		t.Errorf("the runs are %s", got)
	}
}
