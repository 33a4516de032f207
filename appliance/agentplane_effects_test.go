package appliance_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentclient"
)

// Agents limit `worker_name or target.id`, and every worker only when both are empty. The record keeps the task's name.
func TestRateLimitNamesNoWorkerButTheGivenOne(t *testing.T) {
	s := appliancetest.Start(t, configure(unlimited))
	one := s.Mint("one")
	ws := dial(t, s.With(one, retrier))
	for _, worker := range []string{`null`, `"celery@a"`} {
		var record map[string]any
		s.Do("POST", "/projects/default/commands/rate-limit", map[string]any{"agent_id": one.ID, "task_name": "mail.send", "rate": "1/m",
			"worker_name": json.RawMessage(worker)}, http.StatusAccepted, &record)
		if record["target_id"] != "mail.send" {
			t.Errorf("recorded as %v", record)
		}
		c := command(t, ws)
		if string(c.Target) != `{"id":null,"type":"task"}` ||
			string(c.Parameters) != `{"rate":"1/m","task_name":"mail.send","worker_name":`+worker+`}` {
			t.Errorf("sent to %s with %s", c.Target, c.Parameters)
		}
	}
}

func TestEveryRetrySendsOnlyAPriorityThatTheTaskHad(t *testing.T) {
	s := appliancetest.Start(t, configure(unlimited))
	one := s.Mint("one")
	ws := dial(t, s.With(one, retrier))
	for _, tc := range []struct{ id, received, failed, shown, sent string }{
		{"none", `{}`, `{}`, "normal", `null`},
		{"early", `{"priority":"normal"}`, `{}`, "normal", `"normal"`},
		{"late", `{}`, `{"priority":"normal"}`, "normal", `"normal"`},
		{"urgent", `{"priority":"high"}`, `{}`, "high", `"high"`},
	} {
		for _, e := range []agentclient.Event{{Kind: "task.received", Data: tc.received}, {Kind: "task.failed", Data: tc.failed}} {
			e.ID, e.Engine, e.TaskID, e.OccurredAt = uuid.New(), "celery", tc.id, s.Now()
			send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{e}))
		}
		var task struct{ Priority string }
		s.Do("GET", "/projects/default/tasks/celery/"+tc.id, nil, http.StatusOK, &task)
		if task.Priority != tc.shown {
			t.Errorf("%s is shown with the priority %q", tc.id, task.Priority)
		}
		for path, body := range map[string]map[string]any{
			"/projects/default/commands/retry-task": {"agent_id": one.ID, "engine": "celery", "task_id": tc.id},
			bulkPath:                                {"filter": map[string]any{"engine": "celery", "task_ids": []string{tc.id}}},
		} {
			s.Do("POST", path, body, http.StatusAccepted, nil)
			if c := command(t, ws); !strings.Contains(string(c.Parameters), `"priority":`+tc.sent+`,"task_id":"`+tc.id+`"`) {
				t.Errorf("%s sent %s, want the priority %s", path, c.Parameters, tc.sent)
			}
		}
	}
	s.Do("POST", "/projects/default/commands", map[string]any{"agent_id": one.ID, "action": "bulk_retry", "target_type": "bulk",
		"payload": json.RawMessage(`{"filter":{"engine":"celery","task_ids":["urgent","none","early","unheard"]}}`)}, http.StatusAccepted, nil)
	if c := command(t, ws); !strings.Contains(string(c.Parameters), `"task_priorities":{"early":"normal","urgent":"high"}`) {
		t.Errorf("bulk_retry sent %s", c.Parameters)
	}
}
