package contract

import (
	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

const (
	scheduleBody   = `{"name":"{n}","engine":"celery","kind":"cron","expression":"0 0 29 2 *","task_name":"app.run"}`
	scheduleFields = "scheduler timezone queue priority args kwargs catch_up is_enabled external_id source source_hash day_rule"
	importFields   = "prune adopt confirm_count mode source_filter project_slug"
	ruleBody       = `{"name":"{n}","trigger":"task_failed","action":"retry"}`
	ruleFields     = "task queue engine exception message agent failures within depth for hours times backoff recorded_arguments " +
		"grow_by ceiling channels budget_per_hour stop_after is_enabled"
)

// fillQueues leaves the agent offline, so that no outcome depends on how fast it answers.
func fillQueues(w *world) {
	agent := w.Mint("web")
	agent.Capabilities["celery"] = append(agent.Capabilities["celery"], "bulk_retry", "restart_worker", "requeue_dead_letter")
	w.values["agent"] = agent.ID.String()
	ws := appliancetest.Connect(w.t, agent.Config)
	for i, task := range []string{"t1", "t2"} {
		event := `{"id":"` + uuid.NewString() + `","kind":"task.failed","engine":"celery","task_id":"` + task + `","occurred_at":` +
			encode(w.Now()) + `,"data":{"task_name":"app.run","exception":"KeyError","args":[],"kwargs":{}}}`
		if err := ws.SendJSON(agentwire.TypeEventBatch, agentclient.BatchID(uint64(i+1)), `{"events":[`+event+`]}`); err != nil {
			w.t.Fatal(err)
		}
		w.await("/projects/{slug}/tasks", `"`+task+`"`)
	}
	w.Abort(ws)
	w.await("/projects/{slug}/failures", "KeyError")
	w.values["failure"] = w.first("id", w.must("GET", "/projects/{slug}/failures", ""))
	w.create("schedule", "/projects/{slug}/schedules", scheduleBody)
	newSpareSchedule(w, "", nil)
	w.create("rule", "/projects/{slug}/rules", ruleBody)
	w.create("bulk_retry", "/projects/{slug}/bulk-retry-requests", `{"filter":{"engine":"celery","task_ids":["t2"]}}`)
}

func newSpareSchedule(w *world, _ string, _ []byte) {
	w.create("spare", "/projects/{slug}/schedules", scheduleBody)
}

var queueRoutes = []route{
	{request: "GET /projects/{slug}/resolve?kind=agent&prefix={agent}", query: "kind prefix"},
	{request: "GET /projects/{slug}/agents", query: "include_revoked"},
	{request: "POST /projects/{slug}/agents", body: `{"name":"{n}"}`},
	{request: "GET /projects/{slug}/commands", query: "status agent_id action since partial pin cursor limit"},
	{request: "GET /projects/{slug}/commands/stream?follow=false", query: "cursor follow command_id status agent_id action"},
	{request: "POST /projects/{slug}/commands",
		body:   `{"agent_id":"{agent}","action":"cancel_task","payload":{"engine":"celery","task_id":"t1"}}`,
		fields: "idempotency_key timeout_seconds target_type target_id", refused: 503},
	{request: "POST /projects/{slug}/commands/retry-task", body: `{"agent_id":"{agent}","engine":"celery","task_id":"t1","again":true}`,
		fields: "idempotency_key timeout_seconds task_name override_args override_kwargs recorded_arguments original_had_args " +
			"eta eta_seconds priority", refused: 503},
	{request: "POST /projects/{slug}/commands/cancel-task", body: `{"agent_id":"{agent}","engine":"celery","task_id":"t1"}`,
		fields: "idempotency_key timeout_seconds", refused: 503},
	{request: "POST /projects/{slug}/commands/requeue-dead-letter", body: `{"agent_id":"{agent}","engine":"celery","task_id":"t1","again":true}`,
		fields: "idempotency_key timeout_seconds", refused: 503},
	{request: "POST /projects/{slug}/commands/bulk-retry", body: `{"agent_id":"{agent}","filter":{"engine":"celery"},"skip_retried":false}`,
		fields: "idempotency_key timeout_seconds max filter.task_ids filter.state", refused: 503},
	{request: "POST /projects/{slug}/commands/purge-queue", body: `{"agent_id":"{agent}","queue":"q","force":true}`,
		fields: "idempotency_key timeout_seconds confirm_token observed_depth engine", refused: 503},
	{request: "POST /projects/{slug}/commands/restart-worker", body: `{"agent_id":"{agent}","worker_name":"w1"}`,
		fields: "idempotency_key timeout_seconds engine", refused: 503},
	{request: "POST /projects/{slug}/commands/pool-resize", body: `{"agent_id":"{agent}","worker_name":"w1","delta":1}`,
		fields: "idempotency_key timeout_seconds engine", refused: 503},
	{request: "POST /projects/{slug}/commands/add-consumer", body: `{"agent_id":"{agent}","worker_name":"w1","queue":"q"}`,
		fields: "idempotency_key timeout_seconds engine", refused: 503},
	{request: "POST /projects/{slug}/commands/cancel-consumer", body: `{"agent_id":"{agent}","worker_name":"w1","queue":"q"}`,
		fields: "idempotency_key timeout_seconds engine", refused: 503},
	{request: "POST /projects/{slug}/commands/rate-limit", body: `{"agent_id":"{agent}","task_name":"app.run","rate":"1/s"}`,
		fields: "idempotency_key timeout_seconds worker_name engine", refused: 503},
	{request: "POST /projects/{slug}/bulk-retry-requests", body: `{"filter":{"engine":"celery"},"dry_run":true,"skip_retried":false}`,
		fields: "max confirm_count agent_id idempotency_key skip_unconfirmed recorded_arguments" +
			under("filter", "task_ids state status queue name worker priority search failure since until updated_before")},
	{request: "GET /projects/{slug}/bulk-retry-requests", query: "open partial cursor limit"},
	{request: "GET /projects/{slug}/bulk-retry-requests/{bulk_retry}/tasks", query: "status partial cursor limit"},
	{request: "GET /projects/{slug}/dead-letters?engine=celery", query: "engine queue cursor limit", refused: 409},
	{request: "GET /projects/{slug}/events", query: "engine task_id kind agent_id since partial pin cursor limit"},
	{request: "GET /projects/{slug}/workers", query: "state queue departed engine name search paged cursor limit"},
	{request: "GET /projects/{slug}/queues", query: "engine name search paged cursor limit"},
	{request: "GET /projects/{slug}/agent-workers", query: "paged cursor limit"},
	{request: "GET /projects/{slug}/events/stream?follow=false", query: "cursor follow engine task_id kind agent_id since"},
	{request: "GET /projects/{slug}/tasks",
		query: "state priority name search containing words queue worker since until failure bulk_retry engine sort format fields bom brief partial pin cursor limit",
		also: []string{`?format=csv&brief=1&partial=1`, `?format=csv&fields=x`, `?format=json&fields=`,
			`?since=2026-01-02T03:04:05+02:00`}},
	{request: "GET /projects/{slug}/task-counts", query: "state priority name search containing words queue worker since until failure partial cursor"},
	{request: "POST /projects/{slug}/tasks/bulk-delete", body: `{"filter_state":"success"}`,
		fields: "task_ids filter_name filter_queue filter_since filter_until", also: []string{`{"task_ids":["{unknown}"]}`,
			`{"task_ids":["celery:t3"]}`, `{"task_ids":["x"],"filter_name":""}`}},
	{request: "GET /projects/{slug}/failures", query: "state engine task_name since partial cursor limit"},
	{request: "GET /projects/{slug}/failures/{failure}", query: "latest since until"},
	{request: "GET /projects/{slug}/trends", query: "last step by name engine sort limit since until"},
	{request: "GET /projects/{slug}/trends/failures?id={failure}", query: "id last step since until"},
	{request: "GET /projects/{slug}/schedules", query: "engine scheduler source enabled cursor limit"},
	{request: "GET /projects/{slug}/schedules:preview?kind=interval&expression=5m",
		query: "kind expression timezone day_rule schedule_id limit"},
	{request: "POST /projects/{slug}/schedules", body: scheduleBody, fields: scheduleFields},
	{request: "PATCH /projects/{slug}/schedules/{spare}",
		body: `{"name":"spare","engine":"celery","kind":"cron","expression":"0 0 29 2 *","task_name":"app.run",` +
			`"timezone":"Europe/Berlin","queue":"q","priority":"high","args":[1],"kwargs":{"a":1},` +
			`"catch_up":"fire_one_missed","is_enabled":false,"external_id":"e","source":"s","source_hash":"h"}`,
		fields: "scheduler day_rule", unordered: "external_id source_hash"},
	{request: "DELETE /projects/{slug}/schedules/{spare}", query: "forget", reset: newSpareSchedule},
	{request: "POST /projects/{slug}/schedules/{schedule}/disable", query: "withdraw"},
	{request: "POST /projects/{slug}/schedules/{schedule}/enable", query: "withdraw"},
	{request: "POST /projects/{slug}/schedules/{schedule}/trigger", body: `{}`, fields: "fire_id"},
	{request: "POST /projects/{slug}/schedules:diff", body: `{"source":"file","schedules":[` + scheduleBody + `]}`,
		fields: importFields + under("schedules.0", scheduleFields+" project_slug"), also: []string{`{"schedules":[]}`,
			`{"schedules":[],"mode":"replace_for_source"}`, `{"schedules":[],"mode":"upsert","prune":true}`,
			`{"schedules":[1,{"zz":1},{},{},{},{},{},{},{},{},{},{},{}]}`}},
	{request: "POST /projects/{slug}/schedules:import",
		body: `{"source":"file","schedules":[` + with(scheduleBody, `"imported"`, "name") + `]}`, fields: importFields},
	{request: "GET /projects/{slug}/fires", query: "status schedule_id since partial cursor limit"},
	{request: "GET /projects/{slug}/schedules/{schedule}/fires", query: "limit"},
	{request: "GET /projects/{slug}/schedules/runs", query: "limit"},
	{request: "PUT /projects/{slug}/agents/{agent}/declared-engines", body: `{"engines":["celery"]}`},
	{request: "POST /projects/{slug}/rules", body: ruleBody, fields: ruleFields, reset: deleteCreated},
	{request: "POST /projects/{slug}/rules:dry-run",
		body: `{"name":"deep","trigger":"queue_deep","action":"grow_pool","depth":5,"ceiling":4}`, fields: ruleFields},
	{request: "POST /projects/{slug}/rules:import", body: `{"dry_run":true,"rules":[` + ruleBody + `]}`,
		fields: "prune" + under("rules.0", ruleFields), also: []string{`{"rules":[1,{"zz":1},{"name":1}]}`}},
	{request: "PATCH /projects/{slug}/rules/{rule}",
		body: `{"name":"patched","trigger":"task_failed","action":"retry","task":"a*","queue":"q","engine":"celery",` +
			`"exception":"E","message":"m","times":2,"backoff":"1m","recorded_arguments":true,"budget_per_hour":7,` +
			`"stop_after":7,"is_enabled":false}`, fields: ruleFields},
	{request: "GET /projects/{slug}/rules/runs", query: "rule_id state partial cursor limit"},
}
