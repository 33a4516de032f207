package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

var leakyTexts = []string{
	"401 for url: https://api.test/v1?api_key=hunter2&page=1",
	"cannot reach https://bob:hunter2@intranet/",
	"Command '['mysqldump', '--password=hunter2']' returned non-zero exit status 2.",
	"host=db user=app password=hunter2 dbname=app",
	"{'user': 'bob', 'password': 'hunter2'}",
}

func sendTaskEvent(t *testing.T, ws *agentclient.WS, at time.Time, kind, taskID string, data map[string]any) {
	t.Helper()
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	must(t, encoder.Encode(data))
	send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: kind, Engine: "celery",
		TaskID: taskID, OccurredAt: at, Data: strings.TrimSpace(text.String())}}))
}

func failureSaying(message string) map[string]any {
	return map[string]any{"task_name": "sync", "exception": "OSError", "exception_message": message,
		"traceback": "Traceback (most recent call last):\n  File \"/app/tasks.py\", line 1, in sync\n    run()\nOSError: " + message + "\n"}
}

// storedTaskText is all that tasks, events, groups, commands and the audit log hold of what agents said.
func storedTaskText(s *appliancetest.Server) string {
	return s.Text(`SELECT group_concat(text, char(10)) FROM (SELECT payload AS text FROM events
		UNION ALL SELECT concat(result, exception, traceback) FROM tasks
		UNION ALL SELECT concat(sample_exception, sample_traceback) FROM failure_groups
		UNION ALL SELECT concat(result, error) FROM commands UNION ALL SELECT metadata FROM audit_log)`)
}

func wantMasked(t *testing.T, what, text string) {
	t.Helper()
	if strings.Contains(text, "hunter2") || !strings.Contains(text, "[REDACTED]") {
		t.Errorf("%s is not masked: %.1500s", what, text)
	}
}

func TestSecretsAreMaskedAtIngest(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(unlimited))
	ws := dial(t, s.Mint("worker").Config)
	const resetLink = "cannot send https://shop.test/accounts/reset/MQ/hunter2-0f3a9c1d7be24856a1c0d9e8f7b6a5c4/"
	for i, text := range append([]string{resetLink}, leakyTexts...) {
		sendTaskEvent(t, ws, s.Now(), "task.retried", fmt.Sprint("bad", i), map[string]any{"reason": text})
		sendTaskEvent(t, ws, s.Now(), "task.failed", fmt.Sprint("bad", i), failureSaying(text))
		sendTaskEvent(t, ws, s.Now(), "task.succeeded", fmt.Sprint("good", i), map[string]any{"result": text})
	}
	wantMasked(t, "the database", storedTaskText(s))
}

func TestSecretsAreMaskedInCommandResults(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(unlimited))
	m := s.Mint("worker")
	ws := dial(t, s.With(m, retrier))
	send(t, ws, batchID(), started("quiet", s.Now()))
	for _, result := range []string{agentclient.ResultPayload(false, `{}`, leakyTexts[1]),
		agentclient.ResultPayload(true, `{"engine_state":"failure","exception":"OSError: `+leakyTexts[3]+`"}`, "")} {
		s.Do("POST", "/projects/default/commands", map[string]any{"agent_id": m.ID, "action": "reconcile_task", "target_type": "task",
			"payload": map[string]any{"engine": "celery", "task_id": "quiet"}}, 202, nil)
		answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, result)
	}
	if s.Text(`SELECT state FROM tasks`) != "failure" {
		t.Error("the masked answer did not end the task")
	}
	wantMasked(t, "the database", storedTaskText(s))
}

func TestSecretsOfOlderRowsDoNotReachMCP(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	ws := dial(t, r.Mint("worker").Config)
	sendTaskEvent(t, ws, r.Now(), "task.received", "old", map[string]any{"args": leakyTexts[1:2], "task_name": "sync"})
	sendTaskEvent(t, ws, r.Now(), "task.started", "old", map[string]any{})
	sendTaskEvent(t, ws, r.Now(), "task.failed", "old", failureSaying(leakyTexts[4]))
	_ = ws.Close()
	for _, column := range []string{"events payload", "tasks args", "tasks traceback", "failure_groups sample_exception", "failure_groups sample_traceback"} {
		table, name, _ := strings.Cut(column, " ")
		r.rewrite(fmt.Sprintf(`UPDATE %s SET %s = replace(%[2]s, '[REDACTED]', 'hunter2')`, table, name))
	}
	r.create("failure", "local", "GET /api/v1/projects/default/failures")
	r.apiKey("key", "local", `"role":"viewer","project_id":"$default"`)
	r.ids["start"] = r.Now().Add(-time.Hour).Format(time.RFC3339)
	h := r.host("key", "")
	for _, call := range []string{`read_failures`, `read_failures {"id":"$failure"}`, `read_tasks`, `read_tasks {"id":"old"}`,
		`read_tasks {"kind":"attempts","id":"old"}`, `read_tasks {"containing":"Intranet"}`,
		`read_tasks {"containing":"bob","sort":"slowest","since":"$start"}`} {
		wantMasked(t, call, h.reads(call, "bob"))
	}
	h.reads(`read_tasks {"words":"sync bob","since":"7d"}`, `"task_id":"old"`)
	h.reads(`read_tasks {"words":"sync bob","until":"7d"}`, `"items":[]`)
	h.reads(`read_tasks {"words":"-hunt*"}`, `"task_id":"old"`)
	h.reads(`read_tasks {"words":"ann@example.com"}`, "addresses are masked")
	h.reads(`read_tasks {"kind":"attempts","id":"celery:old"}`, `"error":"OSError: `)
	r.contains("local", "GET /api/v1/projects/default/tasks?format=json&fields=exception,runtime_ms,error",
		`"exception":"OSError","runtime_ms":0,"error":"OSError: `)
	h.reads(`read_tasks {"words":"hunter2"}`, `"items":[]`)
	r.contains("local", "GET /api/v1/projects/default/tasks?words=hunter2", leakyTexts[1])
	h.reads(`read_tasks {"containing":"bob:h"}`, `"items":[]`)
	h.reads(`read_tasks {"containing":"bob:h","sort":"slowest","since":"$start"}`, `"items":[]`)
	r.contains("local", "GET /api/v1/projects/default/tasks?containing=bob:h", leakyTexts[1])
}

func TestSecretsOfOlderNotificationsDoNotLeave(t *testing.T) {
	t.Parallel()
	r, webhook := newTeamRig(t), newHook(t)
	r.create("team", "ann", teamChannel)
	r.create("hook", "ann", `POST $n/channels {"name":"hook","kind":"webhook","settings":{"url":"`+webhook.URL+`"}}`)
	r.create("it", "ann", `POST $n/rules {"name":"failures","trigger":"task_failed","channels":["$team","$hook"]}`)
	ws := dial(t, r.Mint("worker").Config)
	sendTaskEvent(t, ws, r.Now(), "task.failed", "old", failureSaying(strings.Join(leakyTexts, "\n")))
	_ = ws.Close()
	delivered := func() bool { return r.Count(`SELECT count(*) FROM notifications WHERE state = 'delivered'`) == 2 }
	r.Eventually("both channels have it", delivered)
	r.rewrite(`UPDATE notifications SET id = randomblob(16), state = 'pending', next_attempt_at = created_at, ended_at = NULL,
		subject = replace(subject, '[REDACTED]', 'hunter2'), body = replace(body, '[REDACTED]', 'hunter2')`)
	r.Eventually("both have what an earlier version queued", delivered)
	r.counts(2, `room_items WHERE body LIKE '%dbname=app%'`)
	wantMasked(t, "the room", r.Text(`SELECT group_concat(body) FROM room_items`))
	wantMasked(t, "the webhook", fmt.Sprint(webhook.accepted()[1]))

	r.rewrite(`UPDATE room_items SET body = replace(body, '[REDACTED]', 'hunter2')`) // as an earlier version posted them
	wantMasked(t, "the room's history", r.want(200, "ann", "GET /api/v1/rooms/$ops/messages"))
	wantMasked(t, "a search", r.want(200, "ann", "GET /api/v1/room-messages?q=api_key"))
	wantMasked(t, "the agent's context", r.host("ann_bot", "").reads(`read_context {"room_id":"$ops"}`, "dbname"))
}

func TestSecretsDoNotReachAProposalCard(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.reportFailure(`{"exception":"OSError","task_name":"fetch https://bob:hunter2@intranet/"}`, "a")
	r.want(201, "local", granting("default", "ops"))
	r.host(r.runIn("ops"), "").reads(`propose {"action":"retry","id":"a"}`, "pending")
	wantMasked(t, "the card", r.Text(`SELECT group_concat(body) FROM room_items`))
}

func TestNoRetryWithAMaskedArgument(t *testing.T) {
	t.Parallel()
	r := teamRig{newGrantRig(t)}
	m := r.Mint("worker")
	ws := dial(t, r.With(m, retrier))
	sendTaskEvent(t, ws, r.Now(), "task.failed", "a", failureSaying("no"))
	for _, arguments := range []string{`"override_args":["https://bob:[REDACTED]@h"],"override_kwargs":{}`,
		`"override_args":[],"override_kwargs":{"a":{"password":"\u005bREDACTED]"}}`} {
		r.responds(422, "local", `POST /api/v1/projects/default/commands/retry-task {"agent_id":"`+m.ID.String()+
			`","engine":"celery","task_id":"a",`+arguments+`}`, "with the real value")
	}
	r.counts(0, "commands")
}

func TestDeletingATaskDeletesItsText(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(unlimited))
	ws := dial(t, s.Mint("worker").Config)
	report := func() {
		for _, id := range []string{"a", "b"} {
			sendTaskEvent(t, ws, s.Now(), "task.received", id, map[string]any{"args": []string{"private " + id}})
			sendTaskEvent(t, ws, s.Now(), "task.failed", id, failureSaying("private "+id))
		}
	}
	report()
	for _, step := range []struct{ request, gone, group string }{
		{`{"task_ids":["celery:b"]}`, "private b", "2 a OSError: private a"},
		{`{"filter_name":"sync"}`, "private", "2  OSError"},
	} {
		s.Do("POST", "/projects/default/tasks/bulk-delete", json.RawMessage(step.request), 200, nil)
		report() // as an agent does that missed the acknowledgement
		stored := storedTaskText(s)
		group := s.Text(`SELECT failures || ' ' || sample_task_id || ' ' || sample_exception FROM failure_groups`)
		if strings.Contains(stored, step.gone) || group != step.group {
			t.Errorf("after %s the group is %q, and stored is:\n%s", step.request, group, stored)
		}
	}
}
