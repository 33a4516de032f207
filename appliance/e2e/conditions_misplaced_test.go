package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/condition"
	"signalbox/transport/sim/agentclient"
)

// twoBrokers listens in the default project and in a second one, for long enough to have heard every worker.
func (r *conditionRig) twoBrokers() (own, staging *appliancetest.CeleryBroker) {
	r.NewProject("staging")
	own, staging = r.ListenToCelery(), r.ListenToCeleryIn("staging")
	r.until("both subscriptions", func() bool {
		return r.Count(`SELECT count(*) FROM event_streams WHERE state = 'listening' AND counting_since IS NOT NULL`) == 2
	})
	return own, staging
}

// beatsThrough returns when the broker's project has heard the process.
func (r *conditionRig) beatsThrough(b *appliancetest.CeleryBroker, worker string, pid int) {
	const heard = `SELECT count(*) FROM event_stream_processes WHERE worker = ? AND pid = ?`
	before := r.Count(heard, worker, pid)
	r.Eventually("the heartbeat of "+worker, func() bool {
		b.Publish(worker, "worker-heartbeat", map[string]any{"freq": 3600, "active": 0, "processed": 0, "pid": pid})
		r.advance(100 * time.Millisecond)
		return r.Count(heard, worker, pid) > before
	})
}

func TestAWorkerOnAnotherProjectsBrokerGetsNoCommands(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.WorkerMisplaced}
	r.start()
	own, staging := r.twoBrokers()
	cancel := func(m *appliancetest.Minted, status int) {
		t.Helper()
		r.Do("POST", "/projects/default/commands/cancel-task", map[string]any{"agent_id": m.ID, "engine": "celery", "task_id": uuid.NewString()}, status, nil)
	}

	r.beatsThrough(staging, "older@vm", 1)
	r.pass(3 * time.Minute)
	for name, hear := range map[string]func(worker string){
		"both":  func(worker string) { r.beatsThrough(own, worker, 1); r.beatsThrough(staging, worker, 1) },
		"pid":   func(worker string) { r.beatsThrough(staging, worker, 2) },
		"older": func(string) {},
	} {
		m := r.Mint(name)
		r.CeleryWorker(m, name+"@vm")
		hear(name + "@vm")
		cancel(m, http.StatusAccepted)
	}

	m := r.Mint("web")
	r.CeleryWorker(m, "web@vm")
	r.beatsThrough(staging, "web@vm", 1)
	cancel(m, http.StatusUnprocessableEntity)
	var shown struct{ Notes []string }
	r.Do("GET", "/projects/default/agents/"+m.ID.String(), nil, http.StatusOK, &shown)
	if !strings.Contains(strings.Join(shown.Notes, " "), "worker web@vm uses another project's broker") {
		t.Errorf("the agent's notes are %q", shown.Notes)
	}

	appliancetest.Connect(t, r.With(m, func(c *agentclient.Config) { c.WorkerID, c.WorkerPID = "rightful", new(int64(7)) }))
	for range 5 {
		cancel(m, http.StatusAccepted)
	}
	r.Eventually("the process that shares its token gets all commands", func() bool {
		return r.Count(`SELECT count(*) FROM deliveries WHERE worker_id = 'rightful'`) == 5
	})
}
