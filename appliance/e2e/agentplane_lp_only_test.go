package e2e

import (
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// Agents F.8: an agent that only polls lists dead letters while no other can.
func TestDeadLettersPreferAnAgentThatReportsTheEngine(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	lp := openLP(t, s.Mint("a-poller").Config)
	online(t, lp)
	empty := agentclient.ResultPayload(true, `{"entries":[]}`, "")

	waiting := park(t, s, lp, time.Minute, 50)
	listing := deadListing(s, "?engine=celery")
	got := ended(t, waiting)
	if got.err != nil || len(got.commands) != 1 || got.commands[0].Action != "dlq.list" {
		t.Fatalf("the only agent got %+v", got)
	}
	_, err := lp.Upload(t.Context(), agentclient.Outgoing{Type: agentwire.TypeCommandResult, ID: got.commands[0].ID, Payload: []byte(empty)})
	must(t, err)
	if r := <-listing; r.status != http.StatusOK {
		t.Fatalf("over long-poll: %d %s", r.status, r.body)
	}

	ws := dial(t, s.With(s.Mint("b-socket"), retrier))
	settle(t, ws)
	listing = deadListing(s, "?engine=celery")
	s.Eventually("the second command", func() bool { return s.Count("SELECT count(*) FROM commands") == 2 })
	chosen := s.Text("SELECT name FROM commands JOIN agents USING (agent_no) ORDER BY command_no DESC LIMIT 1")
	if chosen != "b-socket" {
		t.Fatalf("%s was chosen", chosen)
	}
	answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, empty)
	if r := <-listing; r.status != http.StatusOK {
		t.Errorf("over WebSocket: %d %s", r.status, r.body)
	}
}

// Agents F.8: both agents could retry, but only a hello shows what an agent can do.
func TestBulkRetriesPreferAnAgentThatReportsTheEngine(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	lp := openLP(t, s.With(s.Mint("a-poller"), func(c *agentclient.Config) { c.RetryContracts = []string{"celery"} }))
	online(t, lp)
	park(t, s, lp, time.Minute, 50)
	ws := dial(t, s.With(s.Mint("b-socket"), retrier))
	failTasks(t, ws, "t", 4, s.Now())

	s.Do("POST", bulkPath, fields{"filter": fields{"engine": "celery"}}, http.StatusAccepted, nil)
	const retries = " FROM commands JOIN agents USING (agent_no) WHERE action = 'retry_task'"
	s.Eventually("four retries", func() bool { return s.Count("SELECT count(*)"+retries) == 4 })
	if chosen := s.Text("SELECT group_concat(DISTINCT name)" + retries); chosen != "b-socket" {
		t.Errorf("%s was chosen", chosen)
	}
}

// Agents F.8, G.6: only a hello names a scheduler.
func TestScheduleControlsPassOverAnAgentThatOnlyPolls(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	online(t, openLP(t, s.Mint("poller").Config))
	var made struct{ ID string }
	s.Do("POST", "/projects/default/schedules", fields{"name": "nightly", "engine": "celery", "kind": "cron", "expression": "@daily",
		"task_name": "mail.send", "scheduler": "celery-beat"}, http.StatusCreated, &made)

	for _, control := range []string{"trigger", "disable"} {
		s.Do("POST", "/projects/default/schedules/"+made.ID+"/"+control, nil, http.StatusConflict, nil)
	}
	s.Do("POST", "/projects/default/schedules:resync", nil, http.StatusAccepted, nil)
	if n := s.Count("SELECT count(*) FROM commands"); n != 0 {
		t.Errorf("%d commands were issued", n)
	}
}
