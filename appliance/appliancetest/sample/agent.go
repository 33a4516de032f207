package sample

import (
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/shop"
)

// agent stands in for the agent inside a worker. Whatever it is told to run succeeds.
type agent struct {
	shop.Agent
	id    string
	shop  *Shop
	leave func()
}

// connect mints an agent and keeps it connected.
func (s *Shop) connect(name, engine string, health func() object) *agent {
	s.t.Helper()
	var minted shape.MintedAgent
	s.Call("POST", project+"/agents", object{"name": s.name(name)}, &minted)
	key, err := agentclient.DecodeSecret(minted.HMACSecret)
	if err != nil {
		s.t.Fatal(err)
	}
	a := &agent{id: minted.Agent.ID, shop: s}
	a.Config = agentclient.Config{
		URL: s.URL, Token: secret.NewText(minted.Token), ProjectSecret: key, Now: s.now, AgentVersion: "1.13.1", Engines: []string{engine},
		Capabilities: map[string][]string{engine: {"retry_task", "retry_by_reference_v1", "bulk_retry", "cancel_task", "submit_task",
			"purge_queue", "restart_worker", "pool_grow", "pool_shrink", "add_consumer", "cancel_consumer", "rate_limit"}}}
	a.Health, a.Execute, a.Redial = health, a.execute, 50*time.Millisecond
	a.leave = s.background(a.Run)
	return a
}

func (a *agent) execute(_ context.Context, c agentclient.Command) (object, error) {
	switch c.Action {
	case "retry_task", "schedule.fire", "submit_task":
		var p struct {
			Name      string `json:"task_name"`
			Submitted string `json:"name"`
		}
		_ = json.Unmarshal(c.Parameters, &p)
		r := shop.Run{ID: uuid.NewString(), Engine: a.Config.Engines[0], Name: p.Name + p.Submitted, Queue: a.shop.text("default"),
			Worker: a.shop.text(shop.Workers[0]), At: a.shop.now().Add(-time.Second), Waited: 30 * time.Millisecond, Took: 400 * time.Millisecond}
		a.Send(r.Events())
		return object{"new_task_id": r.ID, "task_id": r.ID}, nil
	case "reconcile_task":
		return object{"engine_state": "pending"}, nil
	}
	return object{}, nil
}

// report sends a heartbeat and the events, and returns when they are stored.
func (a *agent) report(events []shop.Event) {
	a.shop.t.Helper()
	ctx, cancel := context.WithTimeout(a.shop.t.Context(), appliancetest.Wait)
	defer cancel()
	if err := a.Report(ctx, events); err != nil {
		a.shop.t.Fatal(err)
	}
}
