package e2e

import (
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

func TestHelloOfADepartedProcessKeepsNoCommandFromTheWorker(t *testing.T) {
	s := appliancetest.Start(t, configure(unlimited))
	one := s.Mint("one")
	worker := dial(t, s.With(one, func(c *agentclient.Config) { c.WorkerID = "worker" }))
	script := dial(t, s.With(one, func(c *agentclient.Config) {
		c.WorkerID, c.Engines, c.Capabilities = "script", []string{"taskiq"}, map[string][]string{"taskiq": {"submit_task"}}
	}))
	const path = "/projects/default/commands/rate-limit"
	body := map[string]any{"agent_id": one.ID, "task_name": "mail", "rate": "1/m"}
	send(t, script, batchID(), []byte(`{"events":[]}`))
	s.Do("POST", path, body, http.StatusAccepted, nil)
	if c := command(t, worker); c.Action != "rate_limit" {
		t.Errorf("beside the script, the worker got %s", c.Action)
	}

	s.Abort(script)
	s.Do("POST", path, body, http.StatusAccepted, nil)
	if c := command(t, worker); c.Action != "rate_limit" {
		t.Errorf("the worker got %s", c.Action)
	}
}

func TestCancelIsJudgedByTheLatestRunOfATaskID(t *testing.T) {
	s := appliancetest.Start(t, frozen(), configure(unlimited))
	one := s.Mint("one")
	ws := dial(t, one.Config)
	const terminates, marks = `{"terminated":true}`, `{"soft":false}`
	for _, c := range []struct {
		kinds          []string
		result, status string
	}{
		{[]string{"started", "succeeded"}, terminates, "failed"},
		{[]string{"started", "failed"}, terminates, "failed"},
		{[]string{"succeeded", "received"}, terminates, "completed"},
		{[]string{"succeeded", "started"}, terminates, "completed"},
		{[]string{"failed", "started"}, terminates, "completed"},
		{[]string{"failed", "started"}, marks, "failed"},
	} {
		task := uuid.NewString()
		for _, kind := range c.kinds {
			send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: "task." + kind,
				Engine: "celery", TaskID: task, OccurredAt: s.Now(), Data: `{}`}}))
			s.Clock.Advance(2 * time.Second)
		}
		id := s.Issue(one, "cancel-task", cancelFields(task)).ID
		command(t, ws)
		must(t, ws.SendJSON(agentwire.TypeCommandResult, id, `{"status":"success","result":`+c.result+`}`))
		s.Eventually("the result", func() bool { return s.Command(one, id).Status != "dispatched" })
		if got := s.Command(one, id).Status; got != c.status {
			t.Errorf("after %v, %s is %s, want %s", c.kinds, c.result, got, c.status)
		}
	}
}
