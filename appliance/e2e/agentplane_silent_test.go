package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// A test's client answers pings only while it reads, so one that does not read is a frozen worker.
func connectWorker(t *testing.T, s *appliancetest.Server, m *appliancetest.Minted, id string) *agentclient.WS {
	ws := dial(t, s.With(m, func(c *agentclient.Config) {
		retrier(c)
		c.WorkerID = id
	}))
	settle(t, ws)
	return ws
}

func TestACommandPassesAFrozenWorker(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	m := s.Mint("a")
	healthy, stopped := connectWorker(t, s, m, "healthy"), connectWorker(t, s, m, "stopped")
	s.Clock.Advance(3 * time.Second)
	issued := s.Issue(m, "retry-task", retryFields("celery"))
	s.Pump(100*time.Millisecond, "the delivery", func(<-chan time.Time) bool {
		waits := s.Command(m, issued.ID).Status == "pending"
		if waits {
			_ = healthy.Conn().WriteControl(websocket.PongMessage, nil, time.Time{})
		}
		return !waits
	})
	if d := s.Deliveries(m, issued.ID); len(d) != 1 || *d[0].WorkerID != "healthy" {
		t.Fatalf("it went to %s", *d[0].WorkerID)
	}
	command(t, healthy)

	settle(t, stopped) // it continues, finds no command, and is the first choice again
	next := retryFields("celery")
	next["task_id"] = "t-2"
	if issued, got := s.Issue(m, "retry-task", next), command(t, stopped); got.ID != issued.ID {
		t.Errorf("got %s", got.ID)
	}
}

func TestACommandWaitsForTheOnlyWorkerWhileItIsFrozen(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	m := s.Mint("a")
	ws := connectWorker(t, s, m, "only")
	s.Clock.Advance(3 * time.Second)
	issued := s.Issue(m, "retry-task", retryFields("celery"))
	s.Pump(100*time.Millisecond, "the verdict", func(<-chan time.Time) bool {
		if c := s.Command(m, issued.ID); c.Status != "pending" {
			t.Fatalf("the command is %s", c.Status)
		}
		_, why := s.Admin(http.MethodGet, "/projects/default/commands/"+issued.ID+"/explain", nil)
		return strings.Contains(string(why), "does not respond")
	})
	if got := command(t, ws); got.ID != issued.ID {
		t.Errorf("got %s", got.ID)
	}
}

func TestABulkRetryAvoidsAnAgentWhoseWorkersAreSilent(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	connectWorker(t, s, s.Mint("stopped"), "w")
	healthy := connectWorker(t, s, s.Mint("healthy"), "w")
	s.Clock.Advance(40 * time.Second)
	ids := []string{"a", "b", "c", "d"}
	for _, id := range ids {
		send(t, healthy, batchID(), started(id, s.Now()))
	}
	var b shape.BulkRetry
	s.Do(http.MethodPost, "/projects/default/bulk-retry-requests", map[string]any{"filter": map[string]any{"state": "started"}}, http.StatusAccepted, &b)
	s.Eventually("the commands", func() bool { return s.Count(`SELECT count(*) FROM commands WHERE parent_no IS NOT NULL`) == len(ids) })
	if n := s.Count(`SELECT count(*) FROM commands JOIN agents a USING (agent_no) WHERE parent_no IS NOT NULL AND a.name = 'stopped'`); n != 0 {
		t.Errorf("%d commands are for the silent agent", n)
	}
}

func TestAnOldPollIsNoSignOfLife(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	m := s.Mint("a")
	lp := openLP(t, m.Config)
	online(t, lp)
	done := park(t, s, lp, 60*time.Second, 50)
	s.Clock.Advance(3 * time.Second)
	issued := s.Issue(m, "restart-worker", restartFields())
	old := ended(t, done)
	wantCommands(t, old.commands, old.err)
	got, err := lp.Poll(t.Context(), 0, 50)
	wantCommands(t, got, err, issued.ID)
}
