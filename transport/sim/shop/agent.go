package shop

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

const (
	heartbeatEvery = 10 * time.Second
	ackTimeout     = 2 * time.Second       // then the batch is sent again; the server stores it once
	offlinePause   = 20 * time.Millisecond // between attempts to send without a session
)

type object = map[string]any

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// Agent stands in for the agent inside a worker. Set all fields before Run.
type Agent struct {
	Config agentclient.Config
	Redial time.Duration // the pause after a lost connection
	Health func() map[string]any
	// Execute returns the result of a command. It runs on the goroutine that reads acknowledgements, so it must not call Report.
	Execute func(context.Context, agentclient.Command) (map[string]any, error)

	socket  atomic.Pointer[agentclient.WS]
	frames  atomic.Uint64
	unacked sync.Map // by batch id, the function that tells Report of the acknowledgement
}

// Run keeps the agent connected until ctx ends.
func (a *Agent) Run(ctx context.Context) {
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() { loop.Every(ctx, clock.System(), heartbeatEvery, heartbeatEvery, a.heartbeat) })
	loop.Every(ctx, clock.System(), 0, a.Redial, func() { a.serve(ctx) })
	heartbeats.Wait()
}

// serve is one session.
func (a *Agent) serve(ctx context.Context) {
	ws, err := agentclient.DialWS(ctx, a.Config)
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
			if acked, ok := a.unacked.Load(agentclient.ReadAck(&frame).ID); ok {
				acked.(func())()
			}
		case agentwire.TypeCommand:
			if command, err := agentclient.ReadCommand(&frame); err == nil {
				a.answer(ctx, command)
			}
		}
		frame.Release()
	}
}

func (a *Agent) answer(ctx context.Context, c agentclient.Command) {
	a.write(agentwire.TypeCommandAck, c.ID, agentclient.AckPayload)
	result, err := a.Execute(ctx, c)
	if err != nil {
		a.write(agentwire.TypeCommandResult, c.ID, agentclient.ResultPayload(false, "", err.Error()))
		return
	}
	a.write(agentwire.TypeCommandResult, c.ID, agentclient.ResultPayload(true, encode(result), ""))
}

// write drops the frame without a session. A failed write ends the session, which serve notices.
func (a *Agent) write(typ agentwire.Type, id, payload string) {
	ws := a.socket.Load()
	if ws != nil {
		_ = ws.SendJSON(typ, id, payload)
	}
}

func (a *Agent) nextID() string { return agentclient.BatchID(a.frames.Add(1)) }

func (a *Agent) heartbeat() {
	a.write(agentwire.TypeHeartbeat, a.nextID(), encode(object{"buffer_size": 0, "dropped_events": 0, "adapter_health": a.Health()}))
}

// Send sends the events once and does not wait.
func (a *Agent) Send(events []Event) {
	a.write(agentwire.TypeEventBatch, a.nextID(), encode(object{"events": events}))
}

// Report sends a heartbeat and the events, and returns when they are stored or ctx ends.
func (a *Agent) Report(ctx context.Context, events []Event) error {
	id, payload := a.nextID(), encode(object{"events": events})
	stored := make(chan struct{})
	a.unacked.Store(id, sync.OnceFunc(func() { close(stored) }))
	defer a.unacked.Delete(id)
	for {
		wait := offlinePause
		if a.socket.Load() != nil {
			a.heartbeat()
			a.write(agentwire.TypeEventBatch, id, payload)
			wait = ackTimeout
		}
		select {
		case <-stored:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("report task events: %w", context.Cause(ctx))
		case <-time.After(wait):
		}
	}
}
