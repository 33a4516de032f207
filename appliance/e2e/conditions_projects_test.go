package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/config"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

var projectCases = map[*condition.Condition]conditionCase{
	condition.TaskFailed: func(r *conditionRig) func() {
		r.start()
		r.failTask()
		return r.calling("POST", "/projects/default/failures/"+r.entry().ID.String()+"/resolve", nil)
	},
	condition.TaskLost:      missingTask(true),
	condition.TaskOrphaned:  missingTask(false),
	condition.AgentOffline:  deadWorker,
	condition.WorkerOffline: deadWorker,
	condition.QueueUnserved: func(r *conditionRig) func() {
		cure := deadWorker(r)
		r.keepOnline(r.Mint("other")) // queues are checked only while some agent is
		return cure
	},
	condition.WorkerCrashLoop: func(r *conditionRig) func() {
		r.start()
		m := r.Mint("web")
		for range 3 {
			r.Abort(r.CeleryWorker(m, "w@vm"))
		}
		r.CeleryWorker(m, "w@vm")
		r.step = time.Second
		return func() { r.Disconnect(r.CeleryWorker(m, "w@vm")) }
	},
	condition.WorkerEventsOff: func(r *conditionRig) func() {
		r.start()
		b, processed := r.ListenToCelery(), 0
		r.repeat = func() {
			processed++
			b.Publish("w@vm", "worker-heartbeat", map[string]any{"freq": 3600, "active": 1, "processed": processed})
		}
		return func() { b.Publish("w@vm", "task-started", map[string]any{"uuid": "t"}) }
	},
	condition.WorkerForkRisk: func(r *conditionRig) func() {
		r.start()
		m := r.Mint("web")
		report := func(uptime int, safe bool) {
			details := fmt.Sprintf(`{"w@vm":{"active":[],"registered":[],"stats":{"pid":1,"uptime":%d,"fork_safe":%t,"broker":{"transport":"redis"},
				"pool":{"implementation":"celery.concurrency.prefork:TaskPool","max-tasks-per-child":5}}}}`, uptime, safe)
			heartbeat := fmt.Sprintf(`{"adapter_health":{"celery.worker_details":%q}}`, details)
			must(r.t, dial(r.t, r.With(m, nil)).SendJSON(agentwire.TypeHeartbeat, batchID(), heartbeat))
		}
		r.repeat = func() { report(60, false) }
		return func() { r.repeat = func() { report(1, true) } }
	},
	condition.EventsInterrupted: func(r *conditionRig) func() {
		r.start()
		b := r.ListenToCelery()
		b.Refuses.Store(true)
		return func() { b.Refuses.Store(false) }
	},
	condition.CommandWaiting: func(r *conditionRig) func() {
		r.start(func(c *config.Config) { c.Agent.CommandTimeout = config.Duration(10 * time.Minute) })
		m := r.Mint("web")
		r.Issue(m, "cancel-task", cancelFields("t"))
		return func() { command(r.t, dial(r.t, r.With(m, nil))) }
	},
	condition.BrokerUnreachable: func(r *conditionRig) func() {
		url, down := mockRQ(r.t)
		r.start()
		r.Do("POST", brokersPath, shape.SetBroker{Engine: "rq", URL: url}, http.StatusOK, nil)
		down.Store(true)
		return func() { down.Store(false) }
	},
	condition.FireBuffered: func(r *conditionRig) func() {
		r.start()
		r.Do("POST", r.schedule("24h")+"/trigger", "{}", http.StatusOK, nil)
		return func() { r.keepOnline(r.Mint("web")) }
	},
	condition.ScheduleOverdue: func(r *conditionRig) func() {
		r.start(func(c *config.Config) { c.Schedules.OverdueAfter = config.Duration(4 * time.Second) })
		m := r.Mint("beat")
		plan := func(next time.Duration) {
			beat := startBeat(r.t, r.Server, m, "beat")
			beat.report(beatRow("a", fmt.Sprintf(`,"expression":"3600","next_run_at":%q`, r.Now().Add(next).Format(time.RFC3339))))
		}
		plan(5 * time.Second)
		return func() { plan(time.Hour) }
	},
	condition.CircuitBreaker: func(r *conditionRig) func() {
		r.start(func(c *config.Config) { c.Schedules.CircuitBreakerThreshold = 1 })
		ws := dial(r.t, r.Mint("web").Config)
		settle(r.t, ws)
		path := r.schedule("10s")
		r.pass(10 * time.Second)
		r.failCommand(ws)
		return r.calling("POST", path+"/enable", nil)
	},
	condition.AutomationStopped: func(r *conditionRig) func() {
		r.start()
		id := r.create("/rules", `{"name":"again","trigger":"task_failed","action":"retry","backoff":"1s","stop_after":1}`)
		ws := r.failTask()
		r.until("the retry", func() bool { return r.Count(`SELECT count(*) FROM commands`) > 0 })
		r.failCommand(ws)
		return r.calling("POST", "/projects/default/rules/"+id+"/reset", nil)
	},
	condition.AutomationReview: func(r *conditionRig) func() {
		r.start()
		id := r.create("/rules", `{"name":"again","trigger":"task_lost","action":"retry"}`)
		r.editDatabase(`UPDATE automation_rules SET needs_review = 1`) // as the migration does
		return r.calling("PATCH", "/projects/default/rules/"+id, map[string]any{"unknown_outcome": false})
	},
	condition.CatchAllOwnerless: func(r *conditionRig) func() {
		r.start()
		alerts := alertsOf(r.t, r.Server)
		alerts.channel("left", "local")
		alerts.create("rule", "project_admin", `POST $n/rules {"name":"left","trigger":"needs_attention","channels":["$left"]}`)
		r.calling("DELETE", "/api-keys/"+alerts.ids["project_admin"], nil)()
		return r.calling("PATCH", "/projects/default/notifications/rules/"+alerts.ids["rule"], map[string]any{"trigger": "needs_attention"})
	},
	condition.ChannelFailing: func(r *conditionRig) func() {
		r.start()
		h := r.addRule("broken", "task_failed")
		respond := func(status int) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.status = status
		}
		respond(http.StatusBadGateway)
		r.failTask()
		r.step = 30 * time.Second
		return func() { respond(http.StatusOK) }
	},
}

func deadWorker(r *conditionRig) func() {
	r.start()
	m := r.Mint("web")
	_ = r.CeleryWorker(m, "w@vm").Abort()
	return func() { r.CeleryWorker(m, "w@vm") }
}

// missingTask kills a worker in the middle of a task. The task is lost if the worker restarts, and otherwise orphaned.
func missingTask(restarts bool) conditionCase {
	return func(r *conditionRig) func() {
		r.start()
		m := r.Mint("web")
		report := func(ws *agentclient.WS, kind string) {
			sendEvent(r.t, ws, agentclient.Event{Kind: kind, Engine: "celery", TaskID: "t", OccurredAt: r.Now(),
				Data: `{"task_name":"mail.send","worker":"w@vm"}`})
		}
		ws := r.CeleryWorker(m, "w@vm")
		report(ws, "task.started")
		_ = ws.Abort()
		r.step = 30 * time.Second
		if restarts {
			r.pass(r.step)
			r.CeleryWorker(m, "w@vm")
		}
		return func() { report(dial(r.t, r.With(r.Mint("late"), nil)), "task.succeeded") }
	}
}

// keepOnline has the agent connect anew whenever time passes.
func (r *conditionRig) keepOnline(m *appliancetest.Minted) {
	r.repeat = func() {
		ws := dial(r.t, r.With(m, nil))
		must(r.t, ws.SendJSON(agentwire.TypeHeartbeat, batchID(), agentclient.Heartbeat))
	}
}

func (r *conditionRig) failTask() *agentclient.WS {
	ws := dial(r.t, r.With(r.Mint("web"), retrier))
	failTasks(r.t, ws, "t", 1, r.Now())
	return ws
}

func (r *conditionRig) failCommand(ws *agentclient.WS) {
	answer(r.t, ws, agentwire.TypeCommandResult, command(r.t, ws).ID, agentclient.ResultPayload(false, "", "no broker"))
}

func (r *conditionRig) schedule(every string) (path string) {
	id := r.create("/schedules", map[string]any{"name": "often", "engine": "celery", "kind": "interval", "expression": every, "task_name": "t"})
	return "/projects/default/schedules/" + id
}

func TestOnlyAReturnEndsAnOutage(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.AgentOffline}
	r.start()
	channel := r.create("/notifications/channels", map[string]any{"name": "slow", "kind": "webhook", "settings": map[string]any{"url": newHook(t).URL}})
	r.create("/notifications/rules", map[string]any{"name": "slow", "trigger": "needs_attention", "group_seconds": 3600, "channels": []string{channel}})
	m := r.Mint("web")
	for outages := range 2 {
		_ = r.CeleryWorker(m, "w@vm").Abort()
		r.until("the outage", func() bool { return r.alerts() > outages })
	}
	r.Revoke(m)
	r.until("the report is forgotten", func() bool {
		return r.Count(`SELECT count(*) FROM notification_conditions WHERE condition = 'agent_offline'`) == 0
	})
	alerts, allClears := r.collected("slow", "agent_offline"), r.collected("slow", "resolved")
	if alerts != 1 || allClears != 0 {
		t.Errorf("%d alerts and %d all-clears, want one alert", alerts, allClears)
	}
}

func TestAChannelHearsOfItsOwnDropsButNotOfItsDelays(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]int{http.StatusBadGateway: 0, http.StatusGone: 1} {
		r := &conditionRig{t: t, row: condition.ChannelFailing}
		r.start()
		h := r.addRule("broken", "needs_attention")
		h.mu.Lock()
		h.status = status
		h.mu.Unlock()
		r.failTask()
		r.awaitAlert()
		got := r.collected("broken", "channel_failing")
		if got != want {
			t.Errorf("status %d: %d alerts, want %d", status, got, want)
		}
	}
}
