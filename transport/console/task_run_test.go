package console_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// newSubmitRig has a Celery worker that has registered mail.send.
func newSubmitRig(t *testing.T) *taskRig {
	s := appliancetest.Start(t)
	ws, err := agentclient.DialWS(t.Context(), s.With(s.Mint("web-1"), func(c *agentclient.Config) {
		c.Engines, c.Capabilities = []string{"celery"}, map[string][]string{"celery": {"submit_task"}}
	}))
	if err == nil {
		t.Cleanup(func() { _ = ws.Abort() })
		err = ws.SendJSON(agentwire.TypeHeartbeat, uuid.NewString(), `{"adapter_health":{"celery.worker_details":`+
			`"{\"w@vm\":{\"stats\":{\"uptime\":1},\"active\":[],\"registered\":[\"mail.send [rate_limit=1/m]\"]}}"}}`)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Eventually("the worker's report", func() bool { return s.Count(`SELECT count(report) FROM workers`) == 1 })
	return &taskRig{signedIn(t, s, "operator"), ws}
}

// submitted answers the next command, which must contain a text, with the id of a new task.
func (r *taskRig) submitted(contains, taskID string) {
	r.t.Helper()
	r.answerWith(contains, agentclient.ResultPayload(true, `{"engine":"celery","task_id":"`+taskID+`"}`, ""))
}

func TestRunTask(t *testing.T) {
	t.Parallel()
	r := newSubmitRig(t)
	r.get(tasksAt).shows("Run task…")
	signedIn(t, r.s, "viewer").get(tasksAt).lacks("Run task…")
	dialog := r.get(tasksAt + "/run")
	if !strings.Contains(dialog.html, `<option value="mail.send">`) {
		t.Errorf("the registered task is not offered: %s", dialog.text())
	}
	run := func(pairs ...string) seen {
		return r.post(dialog.path, append(pairs, "request_id", uuid.NewString())...)
	}
	run("name", "mail.sned").is(422, "No online worker has registered this task")
	run("name", "mail.send", "args", `{"a": 1}`).is(422, "Must be a JSON list")
	run("name", "mail.send", "kwargs", `{'a': 1}`).is(422, "Must be a JSON object")
	if n := r.s.Count(`SELECT count(*) FROM commands`); n != 0 {
		t.Fatalf("%d commands after mistakes", n)
	}

	waiting := run("name", "mail.send", "args", "[2.0]", "kwargs", `{"to": "a"}`, "queue", "mail")
	r.submitted(`"args":[2.0],"engine":"celery","eta":null,"kwargs":{"to":"a"},"name":"mail.send","priority":null,"queue":"mail"`, "t-1")
	const follow = `data-follow href="/console` + tasksAt + `/celery/t-1"`
	if page := r.get(waiting.path).shows("The task was queued."); strings.Contains(page.html, "data-follow") {
		t.Error("it leads to a task that has no page yet")
	}
	r.report("received", "celery:t-1", map[string]any{"task_name": "mail.send"})
	if page := r.get(waiting.path); !strings.Contains(page.html, follow) {
		t.Errorf("%s does not lead on to the task", waiting.path)
	}

	run("name", "elsewhere", "unregistered", "true")
	r.submitted(`"name":"elsewhere"`, "t-2")
	r.disconnect()
	r.get(dialog.path).shows("No online agent")
}

func TestAScheduleShowsThatItsTasksFail(t *testing.T) {
	t.Parallel()
	r := newSubmitRig(t)
	var made struct{ ID string }
	r.s.Do("POST", "/projects/default/schedules", map[string]any{"name": "digest", "engine": "celery", "kind": "cron", "expression": "@daily",
		"task_name": "mail.send"}, 201, &made)
	r.s.Do("POST", "/projects/default/schedules/"+made.ID+"/trigger", nil, 200, nil)
	r.submitted("schedule.fire", "t-1")
	at := "/p/default/schedules/" + made.ID
	if page := r.get(at).shows("(submitted)"); strings.Contains(page.html, `good">submitted`) {
		t.Error("a run without a report is green")
	}
	r.fail("celery:t-1", "mail.send", "to")
	r.get(at).shows("failing", "(failed)", "Refused")
	r.get("/p/default/schedules").shows("1 schedule is failing")
	r.get("/p/default/fires").shows("failed", "Refused")
}
