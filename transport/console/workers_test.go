package console_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// deployment is a connected agent that reports for its workers.
type deployment struct {
	t  testing.TB
	s  *appliancetest.Server
	ws *agentclient.WS
}

func deploy(t testing.TB, s *appliancetest.Server, cfg agentclient.Config) deployment {
	t.Helper()
	ws := appliancetest.Connect(t, cfg)
	return deployment{t, s, ws}
}

func (d deployment) ended(kind, task, worker string, ago time.Duration) agentclient.Event {
	return agentclient.Event{ID: uuid.New(), Kind: "task." + kind, Engine: "celery", TaskID: uuid.NewString(), OccurredAt: d.s.Now().Add(-ago),
		Data: fmt.Sprintf(`{"queue":"mail","runtime_ms":812,"task_name":%q,"worker":%q}`, task, worker)}
}

// report returns once the events, and all that was sent before, are stored.
func (d deployment) report(events ...agentclient.Event) {
	d.t.Helper()
	err := d.ws.Send("event_batch", uuid.NewString(), agentclient.AppendEventBatch(nil, events))
	for acked := false; err == nil && !acked; {
		f, receiveErr := d.ws.Receive()
		acked, err = f.Type == "event_batch_ack", receiveErr
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d deployment) heartbeat(payload string) {
	d.t.Helper()
	if err := d.ws.SendJSON("heartbeat", uuid.NewString(), payload); err != nil {
		d.t.Fatal(err)
	}
	d.report()
}

// consumes reports a worker on the queue mail, and beside it a queue that nobody consumes.
func (d deployment) consumes(worker string, depth int) {
	d.heartbeat(fmt.Sprintf(`{"adapter_health":{"celery.queue_depths":%q,"celery.worker_details":%q}}`,
		fmt.Sprintf(`{"mail":%d,%q:0}`, depth, hostile),
		fmt.Sprintf(`{%q:{"active":1,"active_queues":[{"name":"mail"}],"stats":{"pool":{"max-concurrency":4}}}}`, worker)))
}

// issued checks the command whose page a form has led to.
func (d deployment) issued(p seen, action string, parts ...string) {
	d.t.Helper()
	id, ok := strings.CutPrefix(p.path, "/p/default/commands/")
	if !ok {
		d.t.Fatalf("%s issued nothing: %s", p.path, p.text())
	}
	var command json.RawMessage
	d.s.Do("GET", "/projects/default/commands/"+id, nil, http.StatusOK, &command)
	for _, part := range append(parts, `"action":"`+action+`"`) {
		if !strings.Contains(string(command), part) {
			d.t.Errorf("%s lacks %s", command, part)
		}
	}
}

func TestWorkerPages(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	operator, viewer := signedIn(t, s, "operator"), signedIn(t, s, "viewer")
	const all = "/p/default/workers"
	viewer.get(all).shows("No workers yet", "signalbox agents create").lacks("Connect a worker")

	m := s.Mint("web")
	d := deploy(t, s, m.Config)
	d.report(d.ended("failed", "mail.send", "web@vm", time.Hour), d.ended("succeeded", hostile, hostile, 0))
	d.consumes("web@vm", 12)
	viewer.get(all).shows("2 workers online, running 1 task", "last seen", "1 of 4", "Tasks are waiting", hostile)
	viewer.get(all + "?queue=mail").shows("web@vm").lacks(hostile)
	viewer.get(all + "?state=offline").shows("No worker matches")
	viewer.get(all+"/"+url.PathEscape(hostile)).shows(hostile, "was idle")
	viewer.get(all + "/nobody").is(http.StatusNotFound)
	one := viewer.get(all+"/web@vm").shows("has finished nothing for over 10 min", "mail.send failure", "812 ms").lacks("Restart", "Add queue").path
	if got := operator.get(one[:len(all)+9]).shows("Restart", "Resize pool", "Rate limit", "Add queue", "Stop consuming").path; got != one {
		t.Errorf("the beginning of the id leads to %s, want %s", got, one)
	}

	agent := m.ID.String()
	for _, c := range []struct {
		page, action, want string
		fields             []string
	}{
		{"restart", "restart_worker", `"web@vm"`, nil},
		{"pool", "pool_grow", `"delta":2`, []string{"change", "grow", "delta", "2"}},
		{"pool", "pool_shrink", `"delta":3`, []string{"change", "shrink", "delta", "3"}},
		{"add-queue", "add_consumer", `"queue":"reports"`, []string{"queue", "reports"}},
		{"remove-queue?queue=mail", "cancel_consumer", `"queue":"mail"`, nil},
		{"rate-limit", "rate_limit", `"rate":"10/m"`, []string{"task_name", "mail.send", "rate", "10/m"}},
	} {
		fields := append(c.fields, "agent_id", agent)
		viewer.post(one+"/"+c.page, fields...).is(http.StatusForbidden)
		operator.get(one + "/" + c.page).shows("web@vm").lacks("Send through")
		d.issued(operator.post(one+"/"+c.page, fields...), c.action, c.want, `"worker_name":"web@vm"`)
	}
	operator.post(one+"/pool", "agent_id", agent, "change", "less", "delta", "1").is(http.StatusUnprocessableEntity, "add or remove")
	operator.post(one+"/pool", "agent_id", agent, "delta", "-1").is(http.StatusUnprocessableEntity, "from 1 to 100")
	operator.post(one+"/rate-limit", "agent_id", agent, "task_name", "t", "rate", "fast").is(http.StatusUnprocessableEntity, "Rate Must")
	d.issued(operator.post(one+"/restart", "agent_id", s.Mint("away").ID.String()), "restart_worker", `"status":"pending"`)
	deploy(t, s, s.Mint("other").Config).report()
	operator.get(one+"/restart").shows("Send through", "other").lacks("away")

	var many []agentclient.Event
	for i := range 100 {
		many = append(many, d.ended("succeeded", "t", fmt.Sprintf("pod-%03d", i), 0))
	}
	d.report(many...)
	viewer.get(all).shows("pod-098", "Next page").lacks("pod-099")
	var first shape.WorkerPage
	s.Do("GET", "/projects/default/workers?paged=true&limit=100", nil, http.StatusOK, &first)
	viewer.get(all+"?cursor="+*first.NextCursor).shows("pod-099", "web@vm", "First page").lacks("pod-098", "Next page")
}

func TestWorkerPagesFoldTheDeparted(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Agent.OfflineAlertGrace = 0 }))
	viewer := signedIn(t, s, "viewer")
	const all = "/p/default/workers"
	s.WriteDepartedWorkers(5001)
	d := deployment{t, s, s.CeleryWorker(s.Mint("web"), "zeta")}
	d.report(d.ended("started", "pdf.render", "zeta", 0))
	viewer.get(all).shows("1 worker online", "zeta", "Show 5,001 departed workers").lacks("pod-", "last seen")
	viewer.get(all+"?all=true").shows("zeta", "pod-00001", "Next page")
	viewer.get(all + "/pod-05001").shows("It was shut down")
	viewer.get("/search?q=pod-05001").shows("pod-05001 Worker")
	viewer.get("/p/default/queues").shows("1 worker").lacks("no worker")
	viewer.get(all+"/zeta").shows("Running tasks", "pdf.render", "1 registered task", "mail.send", "prefork, reserves up to 8 tasks", "task_acks_late")

	s.Abort(d.ws)
	viewer.get(all).shows("1 worker went offline without a known shutdown", "connection lost")
	viewer.get(all+"/zeta").shows("Its connection was lost", "Tasks without a result")
	viewer.get("/").shows("zeta is offline", "View worker")
}

func TestQueuesPageCountsEveryQueue(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Stop()
	s.Write(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5001)
		INSERT INTO queues (id, project_no, engine, name, pending_count, last_seen_at, created_at)
		SELECT randomblob(16), 1, 'rq', format('q-%04d', i), 1, ?1, ?1 FROM n`, s.Now().UnixMicro())
	s.Restart()
	admin := signedIn(t, s, "admin")
	admin.get("/p/default/queues?name=q-5001").shows("5,001 tasks waiting in 5,001 queues", "q-5001")
}

func TestQueuePages(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin, operator := signedIn(t, s, "admin"), signedIn(t, s, "operator")
	const all = "/p/default/queues"
	admin.get(all).shows("No queues yet", "Connect a worker")

	m := s.Mint("web")
	d := deploy(t, s, m.Config)
	d.report(d.ended("succeeded", "mail.send", "web@vm", 0))
	admin.get(all).shows("No depth is known", "may not be empty", "Purge").lacks("no worker")
	d.consumes("web@vm", 12)
	operator.get(all).shows("12 tasks waiting in 2 queues. 1 queue has no worker.", "12 1 worker", hostile).lacks("Purge", "unknown")

	var queues []shape.Queue
	s.Do("GET", "/projects/default/queues", nil, http.StatusOK, &queues)
	purge, agent := all+"/"+queues[1].ID+"/purge", m.ID.String()
	admin.get(all + "/" + queues[0].ID + "/purge").shows(hostile)
	admin.get(purge).shows("It held 12 tasks", "Type “mail”")
	operator.post(purge, "agent_id", agent, "confirm", "mail", "force", "true").is(http.StatusForbidden)
	admin.post(purge, "agent_id", agent, "confirm", "male", "force", "true").is(http.StatusUnprocessableEntity, "Does not match")
	admin.post(purge, "agent_id", agent, "confirm", "mail").is(http.StatusUnprocessableEntity, "Enter a whole number")
	if n := s.Count(`SELECT count(*) FROM commands`); n != 0 {
		t.Fatalf("%d commands without a confirmation", n)
	}
	d.consumes("web@vm", 500) // it has grown since the dialog was opened
	d.issued(admin.post(purge, "agent_id", agent, "confirm", "mail", "observed_depth", "12"), "purge_queue", `"queue":"mail"`,
		secret.PurgeToken(m.ProjectSecret, "mail", 12))
	d.issued(admin.post(purge, "agent_id", agent, "confirm", "mail", "force", "true"), "purge_queue", `"force":true`)
}

func TestALostTaskIsNotListedAsRunning(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	m := s.Mint("web")
	d := deployment{t, s, s.CeleryWorker(m, "zeta")}
	d.report(d.ended("started", "pdf.render", "zeta", 0))
	s.Stop()
	s.Write(`UPDATE tasks SET lost_run = started_at, lost_at = started_at, lost_reason = 'worker_restarted'`)
	s.Restart()
	s.CeleryWorker(m, "zeta")
	signedIn(t, s, "viewer").get("/p/default/workers/zeta").shows("Tasks without a result", "pdf.render").lacks("Running tasks")
}

func TestADeadWorkersPageHasANextStep(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	d, viewer := deployment{t, s, s.CeleryWorker(s.Mint("web"), "zeta")}, signedIn(t, s, "viewer")
	d.report(d.ended("failed", "pdf.render", "zeta", 0))
	viewer.get("/p/default/workers/zeta").lacks("start it again")
	s.Abort(d.ws)
	page := viewer.get("/p/default/workers/zeta").shows("Its connection was lost", "start it again")
	viewer.get(page.addressOf("the work that it left undone")).shows("1 matching task", "pdf.render")
}
