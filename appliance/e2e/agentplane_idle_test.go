package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/store"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// idleWorker is a Celery worker without tasks.
type idleWorker struct {
	*appliancetest.Server
	t      *testing.T
	agent  *appliancetest.Minted
	ws     *agentclient.WS
	uptime int
}

func startIdleWorker(t *testing.T) *idleWorker {
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)))
	w := &idleWorker{Server: s, t: t, agent: s.Mint("idle")}
	s.Clock.Advance(2 * time.Minute) // past the first turn of the hourly work
	w.connect()
	return w
}

func (w *idleWorker) connect() {
	w.ws = appliancetest.Connect(w.t, w.With(w.agent, func(c *agentclient.Config) { c.WorkerID, c.WorkerPID = "w", new(int64(1)) }))
	w.beat()
}

// beat lets ten seconds pass, sends a status and a heartbeat, and waits until every list shows that.
func (w *idleWorker) beat() {
	w.t.Helper()
	w.Clock.Advance(10 * time.Second)
	w.uptime += 10
	details := fmt.Sprintf(`{"w@vm":{"active":[],"active_queues":["mail"],"registered":[],"stats":{"pid":1,"uptime":%d}}}`, w.uptime)
	for _, f := range []struct {
		kind    agentwire.Type
		payload string
	}{
		{agentwire.TypeAgentStatus, fmt.Sprintf(`{"current_session_age_seconds":%d}`, w.uptime)},
		{agentwire.TypeHeartbeat, fmt.Sprintf(`{"adapter_health":{"celery.broker_type":"redis","celery.worker_details":%q}}`, details)},
	} {
		if err := w.ws.SendJSON(f.kind, "id", f.payload); err != nil {
			w.t.Fatal(err)
		}
	}
	now := w.Now().UTC().Format("2006-01-02T15:04:05")
	for list, field := range map[string]string{"agents": "last_seen_at", "agent-workers": "last_seen_at", "workers": "last_heartbeat", "queues": "last_seen_at"} {
		w.Eventually("the time in "+list, func() bool { return w.shows(list, fmt.Sprintf(`%q:"%s`, field, now)) })
	}
}

func (w *idleWorker) shows(list, text string) bool {
	_, body := w.Admin(http.MethodGet, "/projects/default/"+list, nil)
	return strings.Contains(string(body), text)
}

func (w *idleWorker) stored() string {
	return w.Text(`SELECT json_array(a.last_seen_at, s.last_seen_at, w.last_heartbeat, w.report, q.last_seen_at, (SELECT count(*) FROM agent_status))
		FROM agents a JOIN agent_workers s USING (agent_no), workers w, queues q`)
}

func TestAnIdleWorkerIsShownAsSeenWithoutWrites(t *testing.T) {
	t.Parallel()
	w := startIdleWorker(t)
	before := w.stored()
	for range 12 {
		w.beat()
	}
	if after := w.stored(); after != before {
		t.Errorf("stored %s, and then %s", before, after)
	}
	var samples []shape.AgentSample
	w.Do(http.MethodGet, "/projects/default/agents/"+w.agent.ID.String()+"/health", nil, http.StatusOK, &samples)
	if len(samples) > 3 || !time.Time(samples[0].ReceivedAt).Equal(w.Now()) {
		t.Errorf("samples: %v", samples)
	}
}

func TestAnIdleWorkerThatFreezesIsOfflineFromItsLastHeartbeat(t *testing.T) {
	t.Parallel()
	w := startIdleWorker(t)
	for range 6 {
		w.beat()
	}
	last := w.Now().UnixMicro()
	const offline = `SELECT (SELECT count(*) FROM agents WHERE state = 'offline' AND last_seen_at = ?1) +
		(SELECT count(*) FROM workers WHERE offline_reason = 'missed_heartbeats' AND last_heartbeat = ?1)`
	w.Clock.Advance(29 * time.Second)
	if w.Count(offline, last) != 0 {
		t.Error("offline before the timeout")
	}
	w.Clock.Advance(12 * time.Second) // and one sweep
	if w.Count(offline, last) != 2 {
		t.Errorf("not offline: %s", w.stored())
	}
}

func TestTimesThatACrashLeftOldAreNoOutage(t *testing.T) {
	t.Parallel()
	w := startIdleWorker(t)
	w.Abort(w.ws)
	w.Stop()
	old := w.Now().Add(-store.MaxLazyAge).UnixMicro()
	w.Write(`UPDATE agents SET state = 'online', offline_since = NULL, last_seen_at = ?`, old)
	w.Write(`UPDATE agent_workers SET state = 'online', end_reason = NULL, last_seen_at = ?1, updated_at = ?1`, old)
	w.Write(`UPDATE queues SET last_seen_at = ?`, old)
	w.Restart()
	w.Clock.Advance(20 * time.Second)
	if w.shows("agents", `"state":"online"`) || w.shows("workers", `"state":"online"`) {
		t.Error("online without a connection")
	}
	status, body := w.Admin(http.MethodGet, "/attention", nil)
	if status != http.StatusOK || strings.Contains(string(body), "_offline") || strings.Contains(string(body), "mail") {
		t.Errorf("needs attention: %d %s", status, body)
	}
	w.connect()
	if !w.shows("agents", `"state":"online"`) || w.Count(`SELECT count(*) FROM agent_absences`) != 0 {
		t.Error("it is not back, or counts as having been absent")
	}
}

func TestAnIdleBrokerIsShownAsReadWithoutWrites(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)))
	w := &idleWorker{Server: s, t: t}
	url, _ := mockRQ(t)
	s.Do("POST", brokersPath, shape.SetBroker{Engine: "rq", URL: url}, http.StatusOK, nil)
	celery := s.ListenToCelery()
	pass := func(seconds int) {
		for range seconds {
			celery.Publish("w@vm", "worker-heartbeat", map[string]any{"freq": 30, "active": 0, "processed": 0})
			s.Clock.Advance(time.Second)
		}
	}
	pass(130) // past the first turn of the hourly work
	commits := func() int {
		return s.Count(`SELECT CAST(value AS INTEGER) FROM meta WHERE key = 'rooms_starts'`)
	}
	before := commits()
	pass(120)
	if n := commits() - before; n > 2 { // what has waited in memory, and its trends
		t.Errorf("%d commits in two idle minutes", n)
	}
	minute := s.Now().Add(-5 * time.Second).UTC().Format("2006-01-02T15:04")
	pass(25)
	for list, field := range map[string]string{"brokers": "checked_at", "queues": "counted_at", "workers": "last_heartbeat"} {
		w.Eventually("the time in "+list, func() bool { return w.shows(list, fmt.Sprintf(`%q:"%s`, field, minute)) })
	}
}

func TestAnIdleLongPollAgentIsShownAsSeenWithoutWrites(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)))
	w := &idleWorker{Server: s, t: t, agent: s.Mint("idle")}
	s.Clock.Advance(2 * time.Minute)
	lp := openLP(t, w.agent.Config)
	upload := func(bufferDepth int) {
		s.Clock.Advance(10 * time.Second)
		status := fmt.Sprintf(`{"buffer_depth":%d,"current_session_age_seconds":%d}`, bufferDepth, s.Now().Unix())
		up, err := lp.Upload(t.Context(), agentclient.Outgoing{Type: agentwire.TypeAgentStatus, ID: "s", Payload: []byte(status)},
			agentclient.Outgoing{Type: agentwire.TypeHeartbeat, ID: "h", Payload: []byte(`{}`)})
		if err != nil || up.Accepted != 2 {
			t.Fatal(up, err)
		}
	}
	stored := func() string {
		return s.Text(`SELECT json_array(last_seen_at, (SELECT count(*) FROM agent_status)) FROM agents`)
	}
	upload(0)
	before := stored()
	for range 12 {
		upload(0)
		if _, err := lp.Poll(t.Context(), 0, 50); err != nil {
			t.Fatal(err)
		}
	}
	if now := s.Now().UTC().Format("2006-01-02T15:04:05"); stored() != before || !w.shows("agents", `"last_seen_at":"`+now) {
		t.Errorf("stored %s, and then %s; or it is not shown as seen at %s", before, stored(), now)
	}
	upload(7)
	if s.Count(`SELECT count(*) FROM agent_status WHERE payload ->> 'buffer_depth' = 7`) != 1 {
		t.Error("a sample with news was acknowledged before it was stored")
	}
}
