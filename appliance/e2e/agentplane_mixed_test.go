package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// mixedAgent is one token that Celery and RQ workers share.
type mixedAgent struct {
	*appliancetest.Server
	t *testing.T
	m *appliancetest.Minted
}

func newMixedAgent(t *testing.T) mixedAgent {
	s := appliancetest.Start(t, configure(unlimited))
	return mixedAgent{s, t, s.Mint("a")}
}

// worker connects a process that runs one engine.
func (a mixedAgent) worker(id, engine string) *agentclient.WS {
	ws := dial(a.t, a.With(a.m, func(c *agentclient.Config) {
		if c.WorkerID = id; engine == "rq" {
			c.Engines = []string{"rq"}
			c.Capabilities = map[string][]string{"rq": {"retry_task", "retry_by_reference_v1", "cancel_task", "submit_task", "purge_queue"}}
		}
	}))
	settle(a.t, ws)
	return ws
}

func (a mixedAgent) issue(action string, payload map[string]any, status int) (c shape.Command) {
	a.t.Helper()
	a.Do("POST", "/projects/default/commands", map[string]any{"agent_id": a.m.ID, "action": action, "payload": payload}, status, &c)
	return c
}

func (a mixedAgent) reaches(ws *agentclient.WS, action string, payload map[string]any) (id string) {
	a.t.Helper()
	id = a.issue(action, payload, http.StatusAccepted).ID
	if got := command(a.t, ws); got.ID != id {
		a.t.Errorf("%s %v: the worker got %s", action, payload, got.Action)
	}
	return id
}

func (a mixedAgent) awaitEngines(want string) {
	a.t.Helper()
	a.Eventually("the agent runs "+want, func() bool {
		var d shape.AgentDetail
		a.Do("GET", "/projects/default/agents/"+a.m.ID.String(), nil, http.StatusOK, &d)
		return fmt.Sprint(d.EngineAdapters) == want
	})
}

func TestCommandsReachAConnectionOfTheirEngine(t *testing.T) {
	for _, order := range [][2]string{{"rq", "celery"}, {"celery", "rq"}} {
		t.Run(order[1]+" connects last", func(t *testing.T) {
			a := newMixedAgent(t)
			workers := map[string]*agentclient.WS{}
			for _, engine := range order {
				a.worker("older-"+engine, engine)
				workers[engine] = a.worker(engine, engine)
			}
			for engine, ws := range workers {
				a.reaches(ws, "retry_task", retryFields(engine))
				a.reaches(ws, "cancel_task", map[string]any{"engine": engine, "task_id": "t"})
				a.reaches(ws, "submit_task", map[string]any{"engine": engine, "name": "a.b"})

				var made shape.Schedule
				a.Do("POST", periodicAt, map[string]any{"name": engine, "engine": engine, "kind": "cron", "expression": "0 3 1 1 *", "task_name": "a.b"},
					http.StatusCreated, &made)
				a.Do("POST", periodicAt+"/"+made.ID+"/trigger", nil, http.StatusOK, nil)
				if got := command(t, ws); got.Action != "schedule.fire" {
					t.Errorf("%s got %s", engine, got.Action)
				}
				for _, queue := range []string{"default", engine + "-only"} {
					sendEvent(t, ws, agentclient.Event{Kind: "task.received", Engine: engine, TaskID: engine + queue, OccurredAt: a.Now(),
						Data: fmt.Sprintf(`{"queue":%q,"worker":%q}`, queue, engine+"@vm")})
				}
			}
			// Without an engine, the capability or the target decides.
			a.reaches(workers["celery"], "rate_limit", map[string]any{"task_name": "a.b", "rate": "1/s"})
			for engine, ws := range workers {
				a.reaches(ws, "restart_worker", map[string]any{"worker_name": engine + "@vm"})
				a.reaches(ws, "purge_queue", map[string]any{"queue": engine + "-only", "force": true})
			}
			a.issue("purge_queue", map[string]any{"queue": "default", "force": true}, http.StatusUnprocessableEntity)
			a.issue("pool_grow", map[string]any{"worker_name": "rq@vm", "delta": 1}, http.StatusUnprocessableEntity)
		})
	}
}

func TestAnEngineLeavesWithItsLastConnection(t *testing.T) {
	a := newMixedAgent(t)
	cancel := map[string]any{"engine": "rq", "task_id": "t"}
	rq, celery := a.worker("rq", "rq"), a.worker("celery", "celery")
	a.awaitEngines("[rq celery]")
	id := a.reaches(rq, "cancel_task", cancel)
	_ = rq.Abort()
	a.awaitEngines("[celery]")
	a.issue("cancel_task", cancel, http.StatusUnprocessableEntity)

	// The command that it did not acknowledge waits for the next RQ worker, and holds up no other.
	a.Eventually("the command is pending again", func() bool { return a.Command(a.m, id).Status == "pending" })
	a.reaches(celery, "cancel_task", cancelFields("t"))
	var why struct {
		WaitingFor string `json:"waiting_for"`
	}
	if a.Do("GET", "/projects/default/commands/"+id+"/explain", nil, http.StatusOK, &why); why.WaitingFor != "engine" {
		t.Errorf("it waits for %q", why.WaitingFor)
	}
	if got := command(t, dial(t, a.With(a.m, func(c *agentclient.Config) {
		c.WorkerID, c.Engines, c.Capabilities = "next", []string{"rq"}, map[string][]string{"rq": {"cancel_task"}}
	}))); got.ID != id {
		t.Errorf("the next RQ worker got %s", got.Action)
	}
}

func TestLongPollLeavesAnEngineToTheSessionThatStatesIt(t *testing.T) {
	a := newMixedAgent(t)
	sessions := map[string]*agentclient.LP{}
	for _, engine := range []string{"celery", "rq"} {
		sessions[engine] = openLP(t, a.With(a.m, func(c *agentclient.Config) { c.RetryContracts = []string{engine} }))
		online(t, sessions[engine])
		ended(t, poll(t.Context(), sessions[engine], 0, 10))
	}
	waiting := park(t, a.Server, sessions["celery"], 30*time.Second, 10)
	forRQ := a.issue("cancel_task", map[string]any{"engine": "rq", "task_id": "t"}, http.StatusAccepted)
	forCelery := a.issue("cancel_task", cancelFields("t"), http.StatusAccepted)
	got := ended(t, waiting)
	wantCommands(t, got.commands, got.err, forCelery.ID)
	got = ended(t, poll(t.Context(), sessions["rq"], 0, 10))
	wantCommands(t, got.commands, got.err, forRQ.ID)
}
