package console_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestLostTasksInTheConsole(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	var events []agentclient.Event
	add := func(kind, id, data string) {
		events = append(events, agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: id,
			OccurredAt: r.s.Now().Add(-5 * time.Minute), Data: data})
	}
	for id, worker := range map[string]string{"gone": "web@vm", "runs": "away@vm"} {
		add("task.received", id, `{"task_name":"shop.export","args":[7,"`+id+`"],"kwargs":{}}`)
		add("task.started", id, `{"worker":"`+worker+`"}`)
	}
	add("worker.offline", "", `{"worker":"away@vm"}`)
	if err := errors.Join(r.ws.SendJSON(agentwire.TypeEventBatch, "events", string(agentclient.AppendEventBatch(nil, events))),
		r.ws.SendJSON(agentwire.TypeHeartbeat, "heartbeat",
			`{"adapter_health":{"celery.worker_details":"{\"web@vm\":{\"stats\":{\"pid\":1,\"uptime\":2},\"active\":[]}}"}}`)); err != nil {
		t.Fatal(err)
	}
	running := agentclient.ResultPayload(true, `{"engine_state":"started"}`, "")
	r.answerWith("reconcile_task", running)
	r.answerWith("reconcile_task", running)
	r.s.Eventually("a task is lost", func() bool { return r.s.Count(`SELECT count(lost_at) FROM tasks`) == 1 })
	r.get("/").shows("1 task was lost", "shop.export, on web@vm")
	if p := r.get(tasksAt).shows("Started 1", "Lost 1", "runs · Its worker is offline"); strings.Count(p.html, `data-ago="elapsed"`) != 1 {
		t.Error("the running task alone must show its elapsed time")
	}
	r.get(tasksAt + "?state=started").shows("1 matching task").lacks("gone")
	r.get(tasksAt+"?state=lost").shows("1 matching task", "Retry all that match")
	r.get(tasksAt+"/celery/gone").shows("It is lost: its worker web@vm was restarted", "acks_late")
	r.get(tasksAt + "/celery/gone/retry").shows("acks_late")
	r.get("/p/default/bulk-retries/new?state=lost&task=runs").is(http.StatusUnprocessableEntity, "cannot be retried")
	r.get("/p/default/bulk-retries/new?state=lost&containing=8").shows("Nothing to retry")
	r.confirm(r.get("/p/default/bulk-retries/new?state=lost&containing=7").shows("Retry 1 task?", "acks_late"))
	r.answerWith("reconcile_task", running)
	r.answer(`"gone"`, "again", "")
	r.get("/").lacks("was lost")
	r.get(tasksAt + "?state=lost").shows("gone · Retried by operator")

	r.s.Do(http.MethodPost, "/projects/default/schedules", map[string]any{"name": "nightly", "engine": "celery", "task_name": "shop.export",
		"kind": "cron", "expression": "0 3 1 1 *"}, http.StatusCreated, nil)
	r.disconnect()
	r.s.Stop()
	r.s.Write(`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, status, scheduled_for, fired_at, acked_at, finished_at, task_id)
		SELECT randomblob(16), randomblob(16), schedule_no, 1, 'trigger', 'acked_success', ?1, ?1, ?1, ?1, 'gone' FROM schedules`, r.s.Now().UnixMicro())
	r.s.Write(`UPDATE tasks SET lost_at = missing_at WHERE task_id = 'runs'`) // saves the minute in which its worker may return
	r.s.Restart()
	r.get("/p/default/fires").shows("lost").lacks("running")
	r.get("/").shows("1 task was lost (outcome unknown)", "shop.export, on away@vm")
	r.get(tasksAt+"?state=orphaned").shows("1 matching task", "Lost 2", "Outcome unknown", "Retry all that match")
	r.get(tasksAt+"?state=lost").shows("2 matching tasks", "Lost 2", "Worker died", "Outcome unknown")
	r.get(tasksAt+"?state=worker_died").shows("1 matching task", "Worker died")
	r.get("/p/default/bulk-retries/new?state=lost").shows("also those whose outcome is unknown", "--state all_lost")
	r.get(tasksAt+"/celery/runs").shows("It is lost: worker away@vm went away", "Its outcome is unknown")
	r.post("/p/default/automation/new", "name", "again", "trigger", "task_lost", "action_task_lost", "retry", "unknown_outcome", "on")
	r.get("/p/default/automation").shows("even if its outcome is unknown")
}

func TestSearchTotalsOrderAndExportOfTasks(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.report("received", "celery:0123456789", map[string]any{"task_name": "größe.prüfen", "args": []string{`5" <b> 100%`}, "kwargs": map[string]int{"user": 7}})
	r.report("succeeded", "celery:0123456789", map[string]any{"result": "fertig ✓", "runtime_ms": 1500})
	r.fail("celery:failed", "shop.reports.monthly_invoices", "to")
	r.disconnect()
	r.s.Stop()
	r.s.Write(`UPDATE tasks SET kwargs = '{"to":"J\u00f6rg"}', finished_at = started_at + 9000000 WHERE task_id = 'failed'`)
	r.s.Restart()
	if p := r.get(tasksAt).shows("All 2", "Success 1", "Failure 1", "01234567 ", `{"user":7}`); !strings.Contains(p.html, "shop.<wbr>reports.<wbr>monthly_<wbr>invoices") {
		t.Error("a long name cannot break between its words")
	}
	for text, want := range map[string]string{`5"`: "größe", "100%": "größe", `"user":7`: "größe", "FERTIG ✓": "größe", "Jörg": "invoices"} {
		r.get(tasksAt+"?containing="+url.QueryEscape(text)).shows("1 matching task", "All 1", want)
	}
	r.get(tasksAt + "?containing=1_0").shows("No tasks match")
	r.get(tasksAt+"?sort=slowest").shows("slowest first", "--since 24h --sort slowest")
	if got := r.get("/p/default/task-export?format=csv&bom=true&fields=name&sort=slowest&since=1h").html; got != "\ufeffname\nshop.reports.monthly_invoices\ngröße.prüfen\n" {
		t.Errorf("export: %q", got)
	}

	// More tasks than a partial request reads, with run times that repeat.
	const many = 16000
	r.s.Stop()
	r.s.Write(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1)
		INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, runtime_ms, created_at, updated_at)
		SELECT unhex(printf('%012x%020x', ?2 / 1000 + 1000, i)), 1, 'celery', i, 'bulk', 'success', 'normal', i % 1000, ?2, ?2 FROM n`, many, r.s.Now().UnixMicro())
	r.s.Restart()
	r.get(tasksAt + "?search=l").shows("Counted back to").lacks("Failure 1")
	r.get(tasksAt + "?search=l&totals=all").shows("Failure 1").lacks("Counted back to")
	var first, rest shape.TaskCounts
	r.s.Do("GET", "/projects/default/task-counts?search=l&partial=true", nil, http.StatusOK, &first)
	r.s.Do("GET", "/projects/default/task-counts?search=l&partial=true&cursor="+*first.NextCursor, nil, http.StatusOK, &rest)
	if first.Total+rest.Total != many+1 || rest.NextCursor != nil {
		t.Errorf("counts: %+v, then %+v", first, rest)
	}
	r.s.Do("GET", "/projects/default/tasks?sort=slowest", nil, http.StatusUnprocessableEntity, nil)
	slowest, cursor, seen := "/projects/default/tasks?brief=true&sort=slowest&limit=70&since="+r.s.Now().Add(-time.Hour).UTC().Format(time.RFC3339), "", 0
	for range 2 {
		var page shape.Page[shape.TaskBrief]
		r.s.Do("GET", slowest+cursor, nil, http.StatusOK, &page)
		for _, task := range page.Items {
			want := fmt.Sprint(many - 1 - (seen-2)%16*1000 - (seen-2)/16)
			if seen < 2 {
				want = []string{"failed", "0123456789"}[seen]
			}
			if seen++; task.TaskID != want {
				t.Fatalf("number %d of the slowest is %s, want %s", seen, task.TaskID, want)
			}
		}
		cursor = "&cursor=" + *page.NextCursor
	}
	if seen != 140 {
		t.Errorf("two pages have %d tasks", seen)
	}
}
