package e2e

import (
	"database/sql"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// TestEveryChangeLeavesAnAuditRow plays testdata/rights/audit.txt, which must account for every route that is no read and
// for every operation.
func TestEveryChangeLeavesAnAuditRow(t *testing.T) {
	t.Parallel()
	agents, archive := auditedAgents(t), auditedArchive(t)
	undecided, mux := map[string]bool{}, http.NewServeMux()
	for _, pattern := range agents.Appliance().Patterns() {
		if !strings.HasPrefix(pattern, "GET ") && !strings.HasPrefix(pattern, "HEAD ") && !ofConsole(pattern) {
			undecided[pattern] = true
		}
	}
	for name := range agents.operations("ann_bot") {
		if !strings.HasPrefix(name, "list_") && !strings.HasPrefix(name, "get_") {
			undecided["POST /agents/{agent_id}/ops/"+name] = true
		}
	}
	for pattern := range undecided {
		mux.Handle(pattern, http.NotFoundHandler())
	}
	r := agents
	for _, line := range decisions(t, "audit.txt") {
		if line == "[archive]" {
			r = archive
			continue
		}
		line, outcome, _ := strings.Cut(line, " => ")
		caller, line, _ := strings.Cut(line, " ")
		part := strings.Fields(r.fill(line))
		_, pattern := mux.Handler(httptest.NewRequest(part[0], part[1], nil))
		delete(undecided, pattern)
		if caller != "-" {
			r.audited(caller, line, outcome)
		}
	}
	for pattern := range undecided {
		t.Errorf("%s: show its audit row in testdata/rights/audit.txt, or say there why it has none", pattern)
	}
}

func TestNoChangeWithoutItsAuditRow(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	agents, archive := auditedAgents(t), auditedArchive(t)
	for _, r := range []*accessRig{agents, archive} {
		db, err := sql.Open("sqlite", "file:"+r.DatabasePath()+"?_pragma=busy_timeout(120000)")
		must(t, err)
		_, err = db.Exec(`CREATE TRIGGER no_audit BEFORE INSERT ON audit_log BEGIN SELECT RAISE(ABORT, 'no audit'); END`)
		must(t, err)
		must(t, db.Close())
	}
	for _, c := range []struct {
		*accessRig
		line, rows string
	}{
		{agents, "POST /api/v1/alerts/99/dismiss", "archive_alerts WHERE alert_no = 99 AND cleared_at IS NULL"},
		{agents, "DELETE /api/v1/daemons/$gone", "daemons WHERE forgotten_at IS NULL"},
		{agents, `POST /api/v1/rooms/$plaza/messages {"body":"x","request_id":"1","as":"ann"}`, "room_items"},
		{agents, `POST /api/v1/rooms/$plaza/messages {"body":"!help","request_id":"2","as":"ann"}`, "room_items"},
		{archive, `POST /api/v1/routes {"name":"back","source":"$vault","target":"$nas","source_root":"vault-outbox",` +
			`"target_root":"nas-receive"}`, "archive_routes"},
		{archive, "POST /api/v1/job-previews $transfer", "archive_previews"},
		{archive, "POST /api/v1/copies/$content/scrub {}", "daemon_commands WHERE kind = 30"},
		{archive, "POST /api/v1/copies/scrub {}", "daemon_commands WHERE kind = 30"},
		{archive, "POST /api/v1/routes/$route/test", "archive_routes"},
		{archive, "DELETE /api/v1/routes/$route", "archive_routes WHERE removed_at IS NULL"},
	} {
		count := "SELECT count(*) FROM " + c.rows
		before := c.Count(count)
		if status, body := c.try("key", c.line); !strings.Contains(body, "rule of the database") || c.Count(count) != before {
			t.Errorf("%s: %d %s; %d rows of %s became %d", c.line, status, body, before, c.rows, c.Count(count))
		}
	}
}

// audited makes a request, which must leave a row of the action that names the caller.
func (r *accessRig) audited(caller, line, outcome string) {
	r.t.Helper()
	action, name, _ := strings.Cut(outcome, " as ")
	last := r.Count("SELECT max(audit_no) FROM audit_log")
	status, body := r.try(caller, line)
	rows := r.Text("SELECT coalesce(group_concat(action || ' by ' || coalesce(user_id, '')), '') FROM audit_log WHERE audit_no > ?", last)
	if !strings.Contains(","+rows, ","+action+" by "+r.ids[caller]) {
		r.t.Errorf("%s left %q, want %s; answer %d %s", line, rows, action, status, body)
	}
	if name != "" && status/100 == 2 {
		r.name(name, body)
	}
}

// auditedAgents has a failed task, a person whose agent is in a room, an alert, a daemon that is long gone, and a
// receiver that refuses everything.
func auditedAgents(t *testing.T) *accessRig {
	receiver := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	r := newAccessRig(t, appliancetest.Start(t, frozen(), configure(unlimited), appliancetest.WithAuthProxy()))
	r.Stop()
	r.Write("INSERT INTO archive_alerts (alert_no, kind, detail, raised_at, last_at) VALUES (99, 'test', '', 1, 1)")
	gone := uuid.New()
	r.ids["gone"] = gone.String()
	r.Write(`INSERT INTO daemons (id, name, role, software, major, minor, negotiated_minor, limits, generation, generation_used,
		instance_id, state_epoch, epoch_since, first_epoch, online, registered_at, last_seen_at, created_at)
		VALUES (?1, 'gone', 1, '', 2, 0, 0, x'', 1, 1, ?1, ?1, 1, ?1, 0, 1, 1, 1)`, gone[:])
	r.Restart()
	r.ids["p"], r.ids["receiver"], r.ids["dir"], r.ids["local"] = "/api/v1/projects/default", receiver.URL, t.TempDir(), "local"
	r.ids["redis"] = "redis://" + receiver.Listener.Addr().String()
	r.apiKey("key", "local", `"role":"admin"`)
	r.person("cy", "user")
	r.ids["session"] = uuid.MustParse(r.Text("SELECT hex(id) FROM sign_in_sessions")).String()
	r.person("ann", "admin")
	r.create("plaza", "ann", `POST /gateway/rooms {"name":"plaza","agent_names":["ann_bot"]}`)
	r.connect("ann_bot", "plaza")
	r.create("registrant", "ann", `POST /gateway/api-keys {"label":""}`)
	r.ids["registrant"] = r.ids["ann"] // its rows name the owner
	worker := r.Mint("worker")
	worker.Capabilities["celery"] = append(worker.Capabilities["celery"], "requeue_dead_letter", "bulk_retry")
	r.ids["worker"] = worker.ID.String()
	var hello map[string]any
	must(t, json.Unmarshal(worker.HelloFrame(), &hello))
	hello["payload"].(map[string]any)["schedulers"] = []string{"celery-beat"} // somebody to resync
	ws := open(t, worker.Config)
	must(t, ws.Conn().WriteJSON(hello))
	must(t, ws.AwaitAck())
	send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(),
		Kind: "task.failed", Engine: "celery", TaskID: "t", OccurredAt: r.Now(), Data: `{"exception":"Oops","task_name":"add"}`}}))
	r.create("failure", "key", "GET $p/failures")
	return r
}

// auditedArchive has two daemons with a route and something to transfer.
func auditedArchive(t *testing.T) *accessRig {
	a := newArchiveRig(t)
	a.start()
	a.nas.Put("content", "films/a", noise(1, 1000))
	r := newAccessRig(t, a.Server)
	r.apiKey("key", "local", `"role":"admin"`)
	transfer, err := json.Marshal(a.transfer("films", nil))
	must(t, err)
	r.ids["route"], r.ids["transfer"] = a.route, string(transfer)
	r.ids["content"] = a.content("films", "known", func(shape.Content) bool { return true }).Key
	r.ids["nas"], r.ids["vault"] = a.nas.ID.String(), a.vault.ID.String()
	return r
}
