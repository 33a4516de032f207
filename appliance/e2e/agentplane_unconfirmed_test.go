package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestAnUnconfirmedRunNeedsAttentionUntilItsTaskIsReported(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) {
		unlimited(c)
		c.Schedules.OverdueAfter, c.Agent.WSIdleTimeout = config.Duration(4*time.Second), config.Duration(time.Hour)
	}))
	h := newHook(t)
	var channel struct{ ID string }
	s.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "ops", "kind": "webhook",
		"settings": map[string]any{"url": h.URL}}, http.StatusCreated, &channel)
	s.Do("POST", "/projects/default/notifications/rules", map[string]any{"name": "late", "trigger": "schedule_overdue",
		"channels": []string{channel.ID}}, http.StatusCreated, nil)
	ws := dial(t, s.Mint("worker").Config)
	settle(t, ws)
	var made shape.Schedule
	s.Do("POST", periodicAt, map[string]any{"name": "n", "engine": "celery", "kind": "cron", "expression": "@daily", "task_name": "a.b",
		"args": []string{"order"}}, http.StatusCreated, &made)
	at := periodicAt + "/" + made.ID
	s.Do("POST", at+"/trigger", nil, http.StatusOK, nil)
	answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, agentclient.ResultPayload(false, `{"indeterminate":true}`, "timed out"))

	alerts := func() (found []string) {
		var list struct{ Items []map[string]any }
		s.Do("GET", "/attention", nil, http.StatusOK, &list)
		for _, c := range list.Items {
			if c["trigger"] == "schedule_overdue" {
				found = append(found, fmt.Sprint(c))
			}
		}
		return found
	}
	wantCheckFirst := func(texts []string) {
		t.Helper()
		if len(texts) != 1 || !strings.Contains(texts[0], "unconfirmed and may have run") || strings.Contains(texts[0], "schedules trigger") {
			t.Errorf("want one warning that says to check first: %q", texts)
		}
	}
	wantCheckFirst(alerts())
	var detail shape.ScheduleDetail
	s.Do("GET", at, nil, http.StatusOK, &detail)
	wantCheckFirst(detail.Warnings)
	s.Pump(time.Second, "the notification", func(wait <-chan time.Time) bool { <-wait; return len(h.accepted()) == 1 })
	wantCheckFirst([]string{fmt.Sprintf("%s", h.accepted()[0])})
	wantCheckFirst(alerts())

	sendEvent(t, ws, agentclient.Event{Kind: "task.received", Engine: "celery", TaskID: "t", OccurredAt: s.Now(),
		Data: `{"task_name":"a.b","args":["order"],"kwargs":{}}`})
	s.Pump(time.Second, "the end of the alert", func(wait <-chan time.Time) bool { <-wait; return len(alerts()) == 0 })
	var runs []shape.Fire
	s.Do("GET", at+"/fires", nil, http.StatusOK, &runs)
	if got := runs[0].StatusText(); got != "acked_failed (unconfirmed)" {
		t.Errorf("the run is %s", got)
	}
}
