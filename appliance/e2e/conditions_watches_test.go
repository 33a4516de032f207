package e2e

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/notify"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

var watchCases = map[*condition.Condition]conditionCase{
	condition.QueueStalled: func(r *conditionRig) func() {
		r.start(func(c *config.Config) { c.Agent.OfflineTimeout = config.Duration(time.Hour) })
		report := r.reporter()
		m := r.Mint("web")
		depths := map[string]int{}
		r.repeat = func() {
			ws := dial(r.t, r.With(m, nil))
			health := fmt.Sprintf(`{"adapter_health":{"celery.queue_depths":%q,"celery.worker_details":%q}}`,
				fmt.Sprintf(`{"mail":%d,"bills":%d}`, depths["mail"], depths["bills"]), `{"w":{"active_queues":["mail","bills"]}}`)
			must(r.t, ws.SendJSON(agentwire.TypeHeartbeat, batchID(), health))
			settle(r.t, ws)
		}
		stall := func(queue string) func() {
			depths[queue] = 520
			report(r.event("celery", "task.started", "hung-"+queue, `{"queue":"`+queue+`","task_name":"mail.send","worker":"w"}`))
			r.pass(9 * time.Minute)
			return func() {
				depths[queue] = 0
				r.pass(time.Minute)
				if r.openCases() == 0 {
					r.t.Error("an empty queue counts as moving")
				}
				report(r.event("celery", "task.succeeded", "hung-"+queue, `{"queue":"`+queue+`"}`))
			}
		}
		r.second = func() func() { return stall("bills") }
		return stall("mail")
	},
	condition.TaskHanging: func(r *conditionRig) func() {
		r.start(func(c *config.Config) {
			c.Agent.OfflineTimeout = config.Duration(time.Hour)
			c.Agent.ReconcileAfter = config.Duration(24 * time.Hour)
		})
		report := r.reporter()
		m := r.Mint("web")
		r.repeat = func() {
			ws := dial(r.t, r.With(m, nil))
			health := fmt.Sprintf(`{"adapter_health":{"celery.worker_details":%q}}`, `{"w":{"active_queues":["mail"],"active":[{},{}]}}`)
			must(r.t, ws.SendJSON(agentwire.TypeHeartbeat, batchID(), health))
			settle(r.t, ws)
		}
		return r.twice(func(name string) func() {
			events := []agentclient.Event{r.event("celery", "task.started", name, `{"task_name":"`+name+`","worker":"w"}`)}
			for range 20 {
				events = append(events, r.event("celery", "task.succeeded", uuid.NewString(), `{"runtime_ms":300,"task_name":"`+name+`"}`))
			}
			report(events...)
			r.pass(9 * time.Minute)
			return func() { report(r.event("celery", "task.succeeded", name, `{}`)) }
		})
	},
	condition.FailureSurge: func(r *conditionRig) func() {
		r.start()
		report := r.reporter()
		surge := func(name string) func() {
			report(r.ended(name, "task.failed", 3)...)
			report(r.ended(name, "task.succeeded", 100)...)
			r.pass(time.Minute)
			report(r.ended(name, "task.failed", 55)...)
			return func() {
				r.pass(7 * time.Minute)
				if r.entry() == nil {
					r.t.Error("it has recovered without a success")
				}
				report(r.ended(name, "task.succeeded", 5)...)
			}
		}
		r.second = func() func() { return surge("bills.charge") }
		return surge("mail.send")
	},
	condition.TaskRepeating: func(r *conditionRig) func() {
		r.start()
		report := r.reporter()
		loop := func(name string) func() {
			for range 6 {
				r.pass(2 * time.Second)
				report(r.event("celery", "task.started", name, `{"task_name":"`+name+`"}`))
			}
			return func() { report(r.event("celery", "task.succeeded", name, `{}`)) }
		}
		r.second = func() func() { return loop("bills.charge") }
		return loop("mail.send")
	},
	condition.TasksExpired: func(r *conditionRig) func() {
		r.start(agentsMayPause)
		report := r.reporter()
		return r.twice(func(name string) func() {
			report(r.revoked(name, true, 50)...)
			return func() {
				r.pass(5 * time.Minute)
				report(r.ended(name, "task.succeeded", 1)...)
			}
		})
	},
	condition.BulkRetryFailed: func(r *conditionRig) func() {
		r.start(agentsMayPause)
		r.ends = notify.Removed
		m := r.Mint("web")
		retry := func(task string, works bool) {
			ws := dial(r.t, r.With(m, retrier))
			defer r.Disconnect(ws)
			sendEvent(r.t, ws, r.event("celery", "task.failed", task, `{"task_name":"`+task+`","exception":"KeyError"}`))
			filter := map[string]any{"engine": "celery", "state": "failure", "task_ids": []string{task}}
			must(r.t, r.Try("POST", bulkPath, map[string]any{"filter": filter, "idempotency_key": fmt.Sprint(task, works)}, nil))
			result := agentclient.ResultPayload(false, "", "no broker")
			if works {
				result = agentclient.ResultPayload(true, `{"new_task_id":"new-`+task+`"}`, "")
			}
			answer(r.t, ws, agentwire.TypeCommandResult, command(r.t, ws).ID, result)
		}
		return r.twice(func(task string) func() {
			retry(task, false)
			return func() { retry(task, true) }
		})
	},
	condition.ScheduleRemoved: removedSchedule,
	condition.ScheduleDoubled: doubledSchedule,
	condition.TriggerUnconfirmed: func(r *conditionRig) func() {
		r.start()
		r.ends = notify.Removed
		m := r.Mint("beat")
		trigger := func(name string) (*agentclient.WS, string) {
			ws := dial(r.t, r.With(m, func(c *agentclient.Config) {
				c.Schedulers, c.Capabilities = []string{"celery-beat"}, map[string][]string{"celery-beat": {"trigger_now"}}
			}))
			settle(r.t, ws)
			r.Do("POST", "/projects/default/commands", map[string]any{"agent_id": m.ID, "action": "schedule.trigger_now",
				"target_type": "schedule", "target_id": name,
				"timeout_seconds": 10, "payload": map[string]any{"scheduler": "celery-beat", "schedule_id": name}}, http.StatusAccepted, nil)
			return ws, command(r.t, ws).ID
		}
		return r.twice(func(name string) func() {
			trigger(name)
			r.advance(11 * time.Second)
			return func() {
				ws, id := trigger(name)
				answer(r.t, ws, agentwire.TypeCommandResult, id, agentclient.ResultPayload(true, "{}", ""))
			}
		})
	},
	condition.RunsSkipped: func(r *conditionRig) func() {
		r.start()
		r.ends = notify.Expired
		miss := func(name string, every time.Duration) func() {
			id := r.scheduleEvery(name, strconv.Itoa(int(every.Seconds()))+"s", "skip")
			r.stopFor(every + 2*time.Minute)
			return r.calling("DELETE", "/projects/default/schedules/"+id, nil)
		}
		r.second = func() func() { return miss("two", time.Hour) }
		return miss("one", 3*time.Hour)
	},
}

// reporter returns a function that sends events over a new connection, so that it outlasts a restart.
func (r *conditionRig) reporter() func(...agentclient.Event) {
	m := r.Mint("reporter")
	return func(events ...agentclient.Event) {
		ws := dial(r.t, r.With(m, nil))
		send(r.t, ws, batchID(), agentclient.AppendEventBatch(nil, events))
	}
}

func (r *conditionRig) event(engine, kind, taskID, data string) agentclient.Event {
	return agentclient.Event{ID: uuid.New(), Kind: kind, Engine: engine, TaskID: taskID, OccurredAt: r.Now(), Data: data}
}

func (r *conditionRig) ended(name, kind string, n int) (events []agentclient.Event) {
	for range n {
		events = append(events, r.event("celery", kind, uuid.NewString(), `{"exception":"ConnectionError('gateway down')","task_name":"`+name+`"}`))
	}
	return events
}

func TestASurgeSaysHowMuchAndEndsWhenItsGroupIsIgnored(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.FailureSurge, ends: notify.Removed}
	watchCases[r.row](r)
	r.awaitAlert()
	subject := r.Text(`SELECT body ->> 'subject' FROM notifications WHERE body ->> '$.data.condition' = 'failure_surge'
		AND body ->> '$.data.task_id' <> '' AND body ->> '$.data.failure_id' <> ''`)
	if !strings.Contains(subject, "mail.send failed 55 of 55 runs (100%): ConnectionError") {
		t.Errorf("the subject is %q", subject)
	}
	r.calling("POST", "/projects/default/failures/"+r.entry().ID.String()+"/ignore", nil)()
	r.awaitListed(false)
	r.awaitEnd()
	r.wantIncidents(r.all, 1)
}

func TestALoopingTaskIsExplained(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.TaskRepeating}
	watchCases[r.row](r)
	var explained struct{ Summary string }
	r.Do("GET", "/projects/default/tasks/celery/mail.send/explain", nil, http.StatusOK, &explained)
	if !strings.Contains(explained.Summary, "keeps starting: 6 times") {
		t.Errorf("the summary is %q", explained.Summary)
	}
	a := newAccessRig(t, r.Server)
	a.apiKey("root", "local", `"role":"admin"`)
	a.alsoInTheConsole("root")
	a.want(http.StatusOK, "root", "GET /console/p/default/tasks/"+r.entry().ID.String())
}
