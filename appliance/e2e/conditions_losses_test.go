package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/attention/condition"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

func TestAOneTimeScheduleThatWasNotSubmittedNeedsAttention(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.ScheduleOverdue}
	r.start(func(c *config.Config) { c.Schedules.OverdueAfter = config.Duration(4 * time.Second) })
	ws := dial(t, r.Mint("web").Config)
	settle(t, ws)
	at := r.Now().Add(10 * time.Second).Format(time.RFC3339)
	id := r.create("/schedules", map[string]any{"name": "renewal", "engine": "celery", "kind": "clocked", "expression": at, "task_name": "t"})
	r.pass(10 * time.Second)
	r.failCommand(ws)

	r.awaitListed(true)
	remedy := "signalbox schedules trigger " + id + " --project default"
	if c := r.entry(); !strings.Contains(*c.Detail, "no broker") || c.Next != remedy {
		t.Errorf("listed with %q and %q", *c.Detail, c.Next)
	}
	r.until("the messages", func() bool { return r.delivered() > 0 && r.collected("all", r.row.Trigger) > 0 })
	if text := fmt.Sprint(r.own.accepted()); !strings.Contains(text, "no broker") || !strings.Contains(text, remedy) {
		t.Errorf("notified with %s", text)
	}
	var run shape.FireExplanation
	fireID := r.Text(`SELECT payload ->> 'fire_id' FROM commands`)
	r.Do("GET", "/projects/default/fires/"+fireID+"/explain", nil, http.StatusOK, &run)
	if text := strings.Join(run.Sentences, " "); !strings.Contains(text, "signalbox schedules trigger") {
		t.Errorf("the run is explained with %s", text)
	}

	r.Do("POST", "/projects/default/schedules/"+id+"/disable", nil, http.StatusOK, nil)
	r.awaitListed(false)
}

func TestTasksThatMayNotHaveRunNeedAttention(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.TaskLost}
	r.start()
	r.create("/rules", `{"name":"again","trigger":"task_lost","action":"retry","unknown_outcome":true}`)
	b := r.ListenToCelery()
	awaitStream := func(state string) {
		r.until("the stream is "+state, func() bool { return r.Count(`SELECT count(*) FROM event_streams WHERE state = ?`, state) == 1 })
	}
	r.step = time.Second
	awaitStream("listening")
	b.Publish("app", "task-sent", map[string]any{"uuid": "t", "name": "shop.charge", "queue": "celery"})
	r.until("the task", func() bool { return r.Count(`SELECT count(*) FROM tasks`) == 1 })
	r.pass(time.Second)
	r.restart()
	awaitStream("listening")

	r.step = 5 * time.Second
	r.until("the verdict", func() bool { return r.Count(`SELECT count(*) FROM tasks WHERE state = 'unknown'`) == 1 })
	c := r.entry()
	if c == nil || c.Title != "1 task may not have run" || c.Next != "signalbox tasks list --state unknown --project default" {
		t.Fatalf("listed as %+v", c)
	}
	r.awaitListed(true)
	r.wantAlerts(0)
	if n := r.Count(`SELECT count(*) FROM automation_runs`); n != 0 {
		t.Errorf("a rule has run %d times", n)
	}

	r.Mint("web") // a retry needs an agent
	a := newAccessRig(t, r.Server)
	a.apiKey("root", "local", `"role":"admin"`)
	a.alsoInTheConsole("root")
	for page, want := range map[string]string{
		"/console/":                               "tasks?state=unknown",
		"/console/p/default/tasks":                "May not have run",
		"/console/p/default/tasks/celery/t":       "may not have run at all",
		"/console/p/default/tasks/celery/t/retry": "may not have run at all",
	} {
		if body := a.want(http.StatusOK, "root", "GET "+page); !strings.Contains(body, want) {
			t.Errorf("%s lacks %q", page, want)
		}
	}

	r.step = time.Second
	awaitStream("listening")
	r.repeat = func() { b.Publish("w@vm", "task-succeeded", map[string]any{"uuid": "t"}) }
	r.awaitListed(false)
}
