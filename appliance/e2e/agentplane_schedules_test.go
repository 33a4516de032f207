package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// One slot comes due while the server sends its agents away, the other while it is down.
func TestARestartOverASlotFiresItLate(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Schedules.Grace = config.Duration(time.Hour) }))
	m := s.Mint("ws-1")
	settle(t, dial(t, m.Config))
	for name, after := range map[string]time.Duration{"draining": 2 * time.Second, "down": 30 * time.Second} {
		s.Do("POST", "/projects/default/schedules", map[string]any{"name": name, "engine": "celery", "kind": "clocked",
			"expression": s.Now().Add(after), "task_name": "a.b", "catch_up": "skip"}, http.StatusCreated, nil)
	}
	s.Signal()
	s.Eventually("the drain", func() bool { return s.Try("GET", "/projects", nil, nil) != nil })
	s.Clock.Advance(2 * time.Second)
	s.Stop()
	s.Clock.Advance(30 * time.Second)
	s.Restart()
	s.Eventually("both fires", func() bool { return s.Count(`SELECT count(*) FROM fires`) == 2 })
	if n := s.Count(`SELECT count(*) FROM pending_fires WHERE held`); n != 2 {
		t.Fatalf("%d fires are held", n)
	}
	s.Clock.Advance(39 * time.Second) // an agent's longest pause
	ws := dial(t, s.With(m, nil))
	for _, name := range []string{"draining", "down"} {
		if c := command(t, ws); !strings.Contains(string(c.Parameters), `"schedule_name":"`+name+`"`) {
			t.Errorf("got %s %s, want the fire of %s", c.Action, c.Parameters, name)
		}
	}
}

func TestARecordFollowsItsSchedulersAnswer(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) {
		c.Agent.CommandTimeout = config.Duration(schedule.AnswerWait + time.Second)
	}))
	beat := func(name string, offers ...string) *agentclient.WS {
		ws := dial(t, s.With(s.Mint(name), func(c *agentclient.Config) {
			c.Schedulers, c.Capabilities = []string{"celery-beat"}, map[string][]string{"celery-beat": offers}
		}))
		settle(t, ws)
		return ws
	}
	var made struct{ ID string }
	s.Do("POST", "/projects/default/schedules", map[string]any{"name": "n", "engine": "celery", "kind": "cron", "expression": "@daily",
		"task_name": "a.b", "scheduler": "celery-beat", "external_id": "dcb:7"}, http.StatusCreated, &made)
	path := "/projects/default/schedules/" + made.ID
	state := func() string {
		return s.Text(`SELECT coalesce((SELECT iif(is_enabled, 'enabled', 'disabled') FROM schedules WHERE deleted_at IS NULL), 'gone')`)
	}
	beat("static", "list", "trigger_now")
	status, body := s.Admin("POST", path+"/disable", nil)
	if status != 422 || !strings.Contains(string(body), "it offers list, trigger_now") || state() != "enabled" ||
		s.Count(`SELECT count(*) FROM commands`) != 0 {
		t.Fatalf("what is not offered: %d %s, and the record is %s", status, body, state())
	}

	ws := beat("database", "enable", "disable", "delete")
	done, failed := agentclient.ResultPayload(true, "{}", ""), agentclient.ResultPayload(false, "", "could not toggle")
	for _, c := range []struct {
		method, verb string
		body         any
		result       string
		status       int
		says, state  string
	}{
		{"POST", "/disable", nil, failed, 502, "could not toggle", "enabled"},
		{"POST", "/disable", nil, done, 200, `"is_enabled":false`, "disabled"},
		{"PATCH", "", map[string]any{"is_enabled": true}, done, 200, `"is_enabled":true`, "enabled"},
		{"POST", "/disable", nil, done, 202, `"pending":true`, "disabled"},
		{"DELETE", "", nil, agentclient.ResultPayload(true, `{"noop":true}`, ""), 502, "failed: the scheduler does not know", "disabled"},
		{"DELETE", "", nil, done, 204, "", "gone"},
	} {
		before, answered := state(), make(chan struct{})
		go func() {
			defer close(answered)
			status, body = s.Admin(c.method, path+c.verb, c.body)
		}()
		cmd := command(t, ws)
		if c.status == http.StatusAccepted { // the success comes after the request has ended, and after the command's deadline
			s.Clock.Advance(schedule.AnswerWait)
			<-answered
			s.Clock.Advance(2 * time.Second)
			if s.Count(`SELECT count(*) FROM commands WHERE status = 'timeout'`) != 1 {
				t.Fatal("the command has not timed out")
			}
		}
		if state() != before {
			t.Errorf("%s: the record is %s before the agent has answered", cmd.Action, state())
		}
		answer(t, ws, agentwire.TypeCommandResult, cmd.ID, c.result)
		settle(t, ws)
		<-answered
		if status != c.status || !strings.Contains(string(body), c.says) || state() != c.state {
			t.Errorf("%s answered with %s: %d %s, and the record is %s", cmd.Action, c.result, status, body, state())
		}
	}
	if n := s.Count(`SELECT count(*) FROM audit_log WHERE action IN ('schedule.enabled', 'schedule.disabled', 'schedule.deleted')
		AND user_id IS NOT NULL`); n != 4 {
		t.Errorf("%d audit rows of four changes", n)
	}
}
