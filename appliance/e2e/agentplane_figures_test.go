package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// The frames are shaped like those of Celery's and RQ's agents: no retry_count, and a stand-in where a name is missing.
func TestFiguresOfTasksWorkersAndQueues(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("a")
	ws := dial(t, m.Config)
	report := func(second int, kind, task, name string) {
		send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: "task." + kind, Engine: "celery",
			TaskID: task, OccurredAt: epoch.Add(time.Duration(second) * time.Second),
			Data: fmt.Sprintf(`{"runtime_ms":5,"task_name":%q,"worker":"w1"}`, name)}}))
	}
	report(0, "received", "t1", "mail.send")
	report(1, "retried", "t1", "<unknown:t1>")
	report(2, "retried", "t1", "<unknown:t1>")
	s.Disconnect(ws)
	s.Restart()
	ws = dial(t, s.With(m, nil))
	report(2, "retried", "t1", "<unknown:t1>") // sent again
	report(3, "retried", "t1", "<unknown:t1>")
	report(4, "received", "t1", "<unknown:t1>")
	report(5, "succeeded", "t1", "<unknown:t1>")
	for task, name := range map[string]string{"t2": "<unknown:mail:t2>", "t3": "<unknown>", "t4": "t4"} {
		report(0, "failed", task, name)
	}
	answer(t, ws, agentwire.TypeHeartbeat, batchID(), `{"adapter_health":{"celery.broker_type":"redis","celery.queue_depths":"{}",`+
		`"celery.worker_details":"{\"w1\":{\"active_queues\":[{\"name\":\"mail\"}]}}","rq.queue_depths":"{\"jobs\":7}","rq.broker_type":"redis"}}`)

	for query, want := range map[string]string{
		`SELECT concat_ws(' ', name, retry_count) FROM tasks WHERE task_id = 't1'`:                        "mail.send 3",
		`SELECT concat_ws(' ', processed, succeeded, failed, retried) FROM workers`:                       "4 1 3 3",
		`SELECT group_concat(concat_ws(' ', name, broker_type, pending_count) ORDER BY name) FROM queues`: "jobs redis 7,mail redis",
	} {
		if got := s.Text(query); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
	var project struct{ ID string }
	s.Do("GET", "/projects/default", nil, http.StatusOK, &project)
	for sample, want := range map[string]float64{
		`z4j_tasks_total{project=%q,state="task.succeeded",task_name="mail.send"}`: 1,
		`z4j_task_duration_seconds_count{project=%q,task_name="mail.send"}`:        1,
		`z4j_tasks_total{project=%q,state="task.failed",task_name="unknown"}`:      3,
	} {
		if got := s.Metric(fmt.Sprintf(sample, project.ID)); got != want {
			t.Errorf("%s is %v, want %v", sample, got, want)
		}
	}
}

// The agent in each Celery worker tells of every worker's tasks, with the time at which it heard of them.
func TestAttemptThatSeveralAgentsTellOfCountsOnce(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("a")
	one := dial(t, s.With(m, func(c *agentclient.Config) { c.WorkerID = "one" }))
	two := dial(t, s.With(m, func(c *agentclient.Config) { c.WorkerID = "two" }))
	for i, c := range []struct {
		teller       *agentclient.WS
		second       time.Duration
		kind, worker string
		retries      int
	}{
		{one, 0, "retried", "w1", 1}, {two, 1, "retried", "w1", 1},
		{two, 2, "retried", "w1", 2}, {two, 2, "retried", "w1", 2}, {one, 2, "retried", "w1", 2},
		{one, 3, "retried", "w1", 3}, {one, 4, "retried", "w1", 4}, {two, 5, "retried", "w1", 4}, {two, 6, "retried", "w1", 4},
		{one, 7, "retried", "w1", 5}, {two, 8, "retried", "w2", 6}, // each tells of its own worker alone
		{two, 40, "retried", "w1", 6}, // a copy, however late
		{one, 41, "failed", "w1", 6}, {two, 42, "failed", "w1", 6},
		{one, 41, "succeeded", "w1", 6}, {two, 42, "succeeded", "w1", 6},
	} {
		send(t, c.teller, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: "task." + c.kind,
			Engine: "celery", TaskID: "t", OccurredAt: epoch.Add(c.second * time.Second), Data: `{"worker":"` + c.worker + `"}`}}))
		if got := s.Count(`SELECT retry_count FROM tasks`); got != c.retries {
			t.Fatalf("after event %d: %d retries, want %d", i, got, c.retries)
		}
	}
	if got := s.Text(`SELECT concat_ws(' ', succeeded, retried) FROM workers WHERE name = 'w1'`); got != "1 5" {
		t.Errorf("succeeded and retried of w1: %s", got)
	}
	if got := s.Count("SELECT sum(failures) FROM failure_groups"); got != 1 {
		t.Errorf("%d failures in groups, want 1", got)
	}
}
