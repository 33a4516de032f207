package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

func (r *conditionRig) passInSteps(n int, step time.Duration) {
	for range n {
		r.pass(step)
	}
}

func TestAnAgentThatIsRefusedForItsClockIsOneIncident(t *testing.T) {
	r := newCatchAllRig(t)
	m := r.Mint("web")
	r.Abort(r.CeleryWorker(m, "w"))
	ws := dial(t, r.With(m, func(c *agentclient.Config) { c.Now = func() time.Time { return r.Now().Add(-time.Hour) } }))
	must(t, ws.SendJSON(agentwire.TypeHeartbeat, "hb_1", agentclient.Heartbeat))
	_, _ = ws.Receive() // the refusal
	r.Eventually("the agent is offline", func() bool { return r.Count(`SELECT count(*) FROM agents WHERE state = 'online'`) == 0 })
	r.passInSteps(8, 15*time.Second)
	r.wantMessages("refused for its clock: web…Synchronize the clocks")
}

func TestABrokerThatRefusesTasksExplainsItsEffects(t *testing.T) {
	r := newCatchAllRig(t)
	broker := r.ListenToCelery()
	worker := r.CeleryWorker(r.Mint("web"), "w")
	broker.Info.Store(redisUsing(101))
	r.Do("POST", "/projects/default/brokers", `{}`, http.StatusOK, nil)
	r.Abort(worker) // Celery exits when Redis is out of memory
	r.passInSteps(8, 15*time.Second)
	r.wantMessages("broker refuses new tasks")
}

func TestAWorkerThatShutsDownOverAFullBrokerIsItsEffect(t *testing.T) {
	r := newCatchAllRig(t)
	broker := r.ListenToCelery()
	worker := r.CeleryWorker(r.Mint("web"), "w")
	broker.Info.Store(redisUsing(101))
	r.Do("POST", "/projects/default/brokers", `{}`, http.StatusOK, nil)
	r.Disconnect(worker)
	r.passInSteps(8, 15*time.Second)
	r.wantMessages("broker refuses new tasks")
}

func TestAQueueWithoutAWorkerIsNotAlsoCalledStalled(t *testing.T) {
	r := newCatchAllRig(t)
	r.CeleryWorker(r.Mint("web"), "w")
	r.editDatabase(`UPDATE queues SET pending_count = 9, consumer_count = 0, reserved_count = 0, still_since = 1`)
	r.passInSteps(4, 10*time.Second)
	r.wantMessages("queue mail has no worker")
	if text := r.messages()[0]; strings.Contains(text, "stalled") {
		t.Errorf("the message is %q", text)
	}
}
