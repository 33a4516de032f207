package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

func TestMissingRunsAreListedUntilEachIsMadeUpOrAllAreDismissed(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.ScheduleOverdue}
	r.start(func(c *config.Config) { c.Schedules.TriggerInterval = 0 })
	ws := dial(t, r.Mint("web").Config)
	settle(t, ws)
	id := r.create("/schedules", map[string]any{"name": "billing", "engine": "celery", "kind": "interval", "expression": "10s",
		"task_name": "t", "catch_up": "fire_all_missed"})
	at := "/projects/default/schedules/" + id
	for range 3 {
		r.pass(10 * time.Second)
		r.failCommand(ws)
	}

	r.Do("POST", at+"/trigger", nil, http.StatusOK, nil)
	answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, agentclient.ResultPayload(true, `{"task_id":"t1"}`, ""))
	settle(t, ws)
	r.step = 0 // no further slot comes due
	r.awaitListed(true)
	ref := id + " --project default"
	dismiss := "`signalbox schedules disable " + ref + "`, then `signalbox schedules enable " + ref + "`"
	c := r.entry()
	if !strings.Contains(*c.Detail, "Left to make up: 2 runs.") || !strings.Contains(*c.Detail, dismiss) || c.Next != "signalbox schedules trigger "+ref {
		t.Errorf("listed with %q and %q", *c.Detail, c.Next)
	}

	r.pass(time.Second)
	r.Do("POST", at+"/disable", nil, http.StatusOK, nil)
	r.Do("POST", at+"/enable", nil, http.StatusOK, nil)
	r.awaitListed(false)
}
