package sample

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

const (
	beatEvery   = 10 * time.Second
	redialAfter = 50 * time.Millisecond
	ackPatience = 2 * time.Second // then the batch is sent again, which the server takes once
)

// agent stands in for the agent inside a worker. Whatever it is told to run succeeds.
type agent struct {
	id      string
	shop    *Shop
	config  agentclient.Config
	socket  atomic.Pointer[agentclient.WS]
	batches atomic.Uint64
	acks    chan string
	health  func() object
	leave   func()
}

// connect mints an agent and keeps it connected.
func (s *Shop) connect(name, engine string, health func() object) *agent {
	s.t.Helper()
	var minted struct {
		Agent  struct{ ID string }
		Token  string
		Secret string `json:"hmac_secret"`
	}
	s.Call("POST", project+"/agents", object{"name": s.name(name)}, &minted)
	key, err := agentclient.DecodeSecret(minted.Secret)
	if err != nil {
		s.t.Fatal(err)
	}
	a := &agent{id: minted.Agent.ID, shop: s, health: health, acks: make(chan string, 64), config: agentclient.Config{
		URL: s.URL, Token: secret.NewText(minted.Token), ProjectSecret: key, Now: s.now, AgentVersion: "1.13.1", Engines: []string{engine},
		Capabilities: map[string][]string{engine: {"retry_task", "retry_by_reference_v1", "bulk_retry", "cancel_task", "submit_task",
			"purge_queue", "restart_worker", "pool_grow", "pool_shrink", "add_consumer", "cancel_consumer", "rate_limit"}}}}
	a.leave = s.background(func(ctx context.Context) { every(ctx, redialAfter, func() { a.serve(ctx) }) })
	s.background(func(ctx context.Context) { every(ctx, beatEvery, a.beat) })
	return a
}

func every(ctx context.Context, pause time.Duration, do func()) {
	for ctx.Err() == nil {
		do()
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// serve is one session.
func (a *agent) serve(ctx context.Context) {
	ws, err := agentclient.DialWS(ctx, a.config)
	if err != nil {
		return
	}
	defer ws.Abort()
	defer context.AfterFunc(ctx, func() { _ = ws.Abort() })()
	a.socket.Store(ws)
	defer a.socket.Store(nil)
	for {
		frame, err := ws.Receive()
		if err != nil {
			return
		}
		switch frame.Type {
		case agentwire.TypeEventBatchAck:
			select {
			case a.acks <- agentclient.ReadAck(&frame).ID:
			default:
			}
		case agentwire.TypeCommand:
			if command, err := agentclient.ReadCommand(&frame); err == nil {
				a.obey(command)
			}
		}
		frame.Release()
	}
}

// send reports whether the frame was written.
func (a *agent) send(typ agentwire.Type, id, payload string) bool {
	ws := a.socket.Load()
	return ws != nil && ws.SendJSON(typ, id, payload) == nil
}

func (a *agent) nextID() string { return agentclient.BatchID(a.batches.Add(1)) }

func (a *agent) beat() {
	a.send(agentwire.TypeHeartbeat, a.nextID(), encode(object{"buffer_size": 0, "dropped_events": 0, "adapter_health": a.health()}))
}

func (a *agent) obey(c agentclient.Command) {
	a.send(agentwire.TypeCommandAck, c.ID, agentclient.AckPayload)
	result := object{}
	switch c.Action {
	case "retry_task", "schedule.fire", "submit_task":
		var p struct {
			Name      string `json:"task_name"`
			Submitted string `json:"name"`
		}
		_ = json.Unmarshal(c.Parameters, &p)
		r := run{id: uuid.NewString(), engine: a.config.Engines[0], name: p.Name + p.Submitted, queue: a.shop.text("default"),
			worker: a.shop.text(workers[0]), at: a.shop.now().Add(-time.Second), took: 400 * time.Millisecond}
		a.send(agentwire.TypeEventBatch, a.nextID(), encode(object{"events": r.events()}))
		result = object{"new_task_id": r.id, "task_id": r.id}
	case "reconcile_task":
		result["engine_state"] = "pending"
	}
	a.send(agentwire.TypeCommandResult, c.ID, agentclient.ResultPayload(true, encode(result), ""))
}

// report sends a heartbeat and the events, and returns when they are stored.
func (a *agent) report(events []object) {
	a.shop.t.Helper()
	payload := encode(object{"events": events})
	testkit.Eventually(a.shop.t, "the events are acknowledged", func() bool {
		for len(a.acks) > 0 {
			<-a.acks
		}
		a.beat()
		id := a.nextID()
		if !a.send(agentwire.TypeEventBatch, id, payload) {
			return false
		}
		for timeout := time.After(ackPatience); ; {
			select {
			case acked := <-a.acks:
				if acked == id {
					return true
				}
			case <-timeout:
				return false
			}
		}
	})
}
