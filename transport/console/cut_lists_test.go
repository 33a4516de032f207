package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

// upTo begins a statement that has the numbers 1 to n in n(i).
func upTo(n int) string {
	return fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) `, n)
}

func TestManySchedulesHideNone(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Stop()
	now := s.Now().UnixMicro()
	s.Write(upTo(1100)+`INSERT INTO schedules (id, project_no, engine, scheduler, name, task_name, kind, expression, timezone, priority, args,
		kwargs, is_enabled, catch_up, source, anchor_at, decided_at, created_at, updated_at)
		SELECT randomblob(16), project_no, 'celery', 'signalbox', printf('job-%04d', i), 'job', 'cron', '0 3 * * *', 'UTC', 'normal', '[]',
		'{}', 0, 'skip', '', ?1, ?1, ?1, ?1 FROM n, projects WHERE slug = 'default'`, now)
	s.Write(upTo(10)+`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, status, scheduled_for, fired_at)
		SELECT randomblob(16), randomblob(16), schedule_no, project_no, 'trigger', 'acked_success', ?1, ?1 - (name = 'job-0001')
		FROM n, schedules WHERE name <= 'job-0501'`, now)
	s.Restart()
	v := signedIn(t, s, "viewer")
	v.get("/search?q=job-0700").shows("1 result", "Schedule: only the first 1,000")
	v.get("/search?q=job-070").shows("Schedule: 4 more matches")
	v.get("/p/default/fires").shows("Schedule (first 100)")

	var runs []shape.Fire
	s.Do(http.MethodGet, "/projects/default/schedules/runs", nil, http.StatusOK, &runs)
	withRuns := map[string]bool{}
	for _, r := range runs {
		withRuns[r.ScheduleID] = true
	}
	if len(withRuns) != 501 {
		t.Errorf("%d of 501 schedules have runs", len(withRuns))
	}
}

func TestAnOldJobStillAllowsAnEviction(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {},
		appliancetest.WithConfig(func(c *config.Config) { c.Agent.DefaultPageSize, c.Agent.MaxPageSize = 10, 10 }))
	content := r.get("/copies/holiday")
	ask := content.leads("Copy to another machine")
	preview := r.post(ask, "what", r.get(ask).offered("what"), "operation", "transfer", "copy", "true", "route", r.route)
	r.until(r.post(r.until(preview.path, "holiday ready").leads("Copy…")).path, "holiday completed")
	r.until(content.path, "2 copies on 2 daemons")
	r.s.Stop()
	r.s.Write(upTo(200) + `INSERT INTO archive_jobs (id, operation, source_daemon_no, target_daemon_no, title, request, state, created_at, ended_at)
		SELECT randomblob(16), 1, source_daemon_no, target_daemon_no, 'other', '{}', 90, created_at, ended_at FROM n, archive_jobs WHERE job_no = 1`)
	r.s.Write(upTo(101) + `INSERT INTO archive_alerts (daemon_no, job_no, kind, detail, raised_at, last_at)
		SELECT source_daemon_no, job_no, 'placeholder', 'an open alert', created_at, created_at FROM n JOIN archive_jobs ON job_no = i + 1`)
	r.s.Restart()
	r.get(content.path + "/give-up").shows("Evict the copy on nas")
	if n := strings.Count(r.get("/daemons/"+r.nas.ID.String()).text(), "An open alert"); n != 101 {
		t.Errorf("the daemon's page has %d of 101 alerts", n)
	}
}

func TestAgentWithManyProcesses(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.disconnect()
	r.s.Stop()
	now := r.s.Now().UnixMicro()
	r.s.Write(`DELETE FROM agent_workers`)
	r.s.Write(upTo(1002)+`INSERT INTO agent_workers (id, agent_no, worker_id, framework, state, last_seen_at, last_connect_at, created_at, updated_at)
		SELECT randomblob(16), 1, i, 'bare', 'offline', ?1, ?1 - i / 3, ?1, ?1 FROM n`, now)
	// Every process reports figures, and the newest have lost nothing.
	r.s.Write(upTo(201)+`INSERT INTO telemetry_losses (agent_no, buffer_id, runtime_id, payload, first_at, updated_at)
		SELECT 1, i, i, json_object('adapter_events', json_object('celery', iif(i > 100, 7, 0))), ?1, ?1 - i FROM n`, now)
	r.s.Restart()

	id := uuid.MustParse(r.s.Text(`SELECT hex(id) FROM agents WHERE agent_no = 1`)).String()
	r.get("/p/default/agents/"+id).shows("7 events lost", "Only the latest 100").lacks("None reported")
	var detail map[string]any
	if r.s.Do(http.MethodGet, "/projects/default/agents/"+id, nil, http.StatusOK, &detail); detail["more_workers"] != true {
		t.Error("the agent's list of processes is cut in silence")
	}
	seen := map[string]bool{}
	for cursor := new(""); cursor != nil; {
		var page shape.Page[shape.WorkerSlot]
		r.s.Do(http.MethodGet, "/projects/default/agent-workers?paged=true&limit=500&cursor="+*cursor, nil, http.StatusOK, &page)
		for _, slot := range page.Items {
			seen[slot.ID] = true
		}
		cursor = page.NextCursor
	}
	if len(seen) != 1002 {
		t.Errorf("the pages hold %d processes", len(seen))
	}
}
