package e2e

import (
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// The clock stands still, so no periodic look issues the children: only the claim itself can.
func TestBulkRetryChildrenComeWithTheFirstClaim(t *testing.T) {
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Agent.BulkRetryMaxInFlight = 1 }))
	m := s.Mint("a")
	ws := dial(t, s.With(m, retrier))
	failTasks(t, ws, "t", 5, s.Now())
	s.Disconnect(ws)
	session := func(contracts ...string) *agentclient.LP {
		return openLP(t, s.With(m, func(c *agentclient.Config) { c.RetryContracts = contracts }))
	}
	first := func(when string, lp *agentclient.LP, action string) string {
		t.Helper()
		got, err := lp.Poll(t.Context(), 0, 1)
		if err != nil || len(got) != 1 || got[0].Action != action {
			t.Fatalf("%s: got %+v, %v; want %s", when, got, err, action)
		}
		return got[0].ID
	}
	finish := func(lp *agentclient.LP, id string) {
		t.Helper()
		_, err := lp.Upload(t.Context(), agentclient.Outgoing{Type: agentwire.TypeCommandResult, ID: id,
			Payload: []byte(agentclient.ResultPayload(true, `{"new_task_id":"n"}`, ""))})
		must(t, err)
	}
	other := session("rq")
	online(t, other)
	s.Issue(m, "cancel-task", cancelFields("other-0"))
	s.Issue(m, "cancel-task", cancelFields("other-1"))
	s.Do("POST", bulkPath, map[string]any{"filter": map[string]any{"engine": "celery"}}, http.StatusAccepted, nil)
	finish(other, first("a poll for another engine", other, "cancel_task"))

	lp := session("celery")
	finish(lp, first("the first poll", lp, "retry_task"))
	id := first("right after a result", lp, "retry_task")

	s.Restart()
	finish(session(), id)
	id = first("after a restart", session("celery"), "retry_task")

	s.Restart()
	finish(session(), id)
	ws = dial(t, s.With(m, retrier))
	must(t, ws.SendJSON(agentwire.TypeHeartbeat, batchID(), agentclient.Heartbeat))
	child := command(t, ws)
	if child.Action != "retry_task" {
		t.Fatalf("a new socket got %s first", child.Action)
	}
	s.Disconnect(ws)

	lp = session("celery")
	online(t, lp)
	s.Issue(m, "cancel-task", cancelFields("other-2"))
	first("while the only place is taken", lp, "cancel_task")
	finish(lp, child.ID)
	s.Eventually("the last child", func() bool { return s.Count("SELECT count(*) FROM commands WHERE parent_no IS NOT NULL") == 5 })
	s.Stop()
	s.Clock.Advance(2 * time.Minute)
	s.Restart()
	first("after an outage that outlasted the child's deadline", session("celery"), "retry_task")
}
