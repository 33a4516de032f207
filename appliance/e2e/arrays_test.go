package e2e

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
)

func TestArraysAnnounceTheirCut(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	worker := s.Mint("worker")
	var key struct{ Token string }
	s.Do("POST", "/api-keys", fields{"name": "reader", "role": "admin"}, http.StatusCreated, &key)
	var schedule struct{ ID string }
	for _, name := range strings.Split("abcdefghijk", "") { // enough for 5,001 runs at 500 each
		s.Do("POST", "/projects/default/schedules", fields{"name": name, "engine": "celery", "task_name": "t", "kind": "cron",
			"expression": "0 0 1 1 *"}, http.StatusCreated, &schedule)
	}
	command := s.Issue(worker, "cancel-task", fields{"engine": "celery", "task_id": "t"})

	const fires = `fires (id, fire_id, project_no, origin, status, scheduled_for, fired_at, schedule_no)
		SELECT randomblob(16), randomblob(16), 1, 'trigger', 'acked_success', ?3, ?3, `
	cases := []struct {
		path, id, query string
		limit           int
		insert          string // a row for each i, except those that exist already; ?3 is the time
	}{
		{"/alerts", "", "?limit=2", 2, `archive_alerts (kind, detail, raised_at, last_at) SELECT 'kind' || i, '', ?3, ?3 FROM n`},
		{"/projects/{slug}/agents/{id}/health", worker.ID.String(), "", 100,
			`agent_status (agent_no, captured_at, received_at, payload) SELECT 1, ?3, ?3, '{}' FROM n`},
		{"/projects/{slug}/commands/{id}/timeline", command.ID, "", 1000,
			`command_transitions (command_no, project_no, at, event, status) SELECT 1, 1, ?3, 'issued', 'pending' FROM n WHERE i > 1`},
		{"/projects/{slug}/schedules/{id}/fires", schedule.ID, "", 100, fires + `11 FROM n`},
		{"/projects/{slug}/schedules/runs", "", "?limit=500", 5000, fires + `1 + i % 10 FROM n WHERE i > 100`},
		{"/projects/{slug}/task-names", "", "", 200, `tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at)
			SELECT randomblob(16), 1, 'celery', i, i, 'success', 'normal', ?3, ?3 FROM n`},
		{"/projects/{slug}/workers", "", "?limit=2", 2, `workers (id, project_no, engine, name, state, created_at, updated_at)
			SELECT randomblob(16), 1, 'celery', i, 'online', ?3, ?3 FROM n`},
		{"/projects/{slug}/queues", "", "?limit=2", 2, `queues (id, project_no, engine, name, last_seen_at, created_at)
			SELECT randomblob(16), 1, 'celery', i, ?3, ?3 FROM n`},
		{"/projects/{slug}/agent-workers", "", "?limit=2", 2,
			`agent_workers (id, agent_no, worker_id, framework, state, last_seen_at, last_connect_at, created_at, updated_at)
			SELECT randomblob(16), 1, i, 'bare', 'offline', ?3, ?3, ?3, ?3 FROM n`},
	}
	tested := map[string]bool{}
	for _, over := range []bool{false, true} {
		s.Stop()
		for _, c := range cases {
			first, last := 1, c.limit
			if over {
				first, last = c.limit+1, c.limit+1
			}
			s.Write(`WITH RECURSIVE n(i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM n WHERE i < ?2) INSERT INTO `+c.insert,
				first, last, s.Now().UnixMicro())
		}
		s.Restart()
		for _, c := range cases {
			tested[c.path] = true
			path := api.Prefix + strings.NewReplacer("{slug}", "default", "{id}", c.id).Replace(c.path) + c.query
			r := request(t, s, "GET", path, "", "Authorization", "Bearer "+key.Token)
			var rows []json.RawMessage
			if err := json.Unmarshal([]byte(r.body), &rows); err != nil {
				t.Fatalf("%s: %s", path, r.body)
			}
			truncated := r.header.Get(shape.TruncatedHeader) == "true"
			if truncated != over || len(rows) == 0 || len(rows) > c.limit || !over && len(rows) != c.limit {
				t.Errorf("%s, over its limit %t: %d rows, truncated %t", c.path, over, len(rows), truncated)
			}
		}
	}

	for path, methods := range api.OpenAPI().Paths {
		if methods["get"] == nil {
			continue
		}
		_, documented := methods["get"].Responses["200"].Headers[shape.TruncatedHeader]
		if documented != tested[path] {
			t.Errorf("the cut of %s: documented %t, tested %t", path, documented, tested[path])
		}
	}
}
