package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/server"
	"signalbox/commands/bench"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// soakPatience bounds the wait for one answer.
const soakPatience = 2 * time.Minute

// soakLoad is a steady load of all planes, with names that keep changing:
//
//   - three agents, one of them by long-poll, send 300 events a second; a fourth connects every 5 s and takes a command
//   - 100 sockets in ten rooms get 10 posts a second, and all connect anew every minute
//   - four daemons run a job every 5 s, and list 200 resources each every minute
//   - an operator reads a list every second
type soakLoad struct {
	agents      *bench.AgentPool
	roomOptions bench.RoomOptions
	rooms       *bench.RoomLoad
	daemons     *bench.DaemonLoad

	events, commands, reads atomic.Int64
}

func newSoakLoad(t *testing.T, p *process) *soakLoad {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	l := &soakLoad{agents: &bench.AgentPool{Target: p.target(), Project: "default"}}
	must(l.agents.Create(ctx, 4))

	l.roomOptions = bench.RoomOptions{Senders: 10, Rooms: 10, Receivers: 100, Rate: 10, Size: 200}
	pool, err := l.roomOptions.OpenPool(ctx, p.target())
	must(err)
	l.rooms = bench.NewRoomLoad(&l.roomOptions, pool)
	t.Cleanup(l.rooms.Stop)

	l.daemons, err = bench.NewDaemonLoad(&bench.DaemonOptions{Daemons: 4, Entries: 200, Progress: 2, Window: 1},
		p.target(), filepath.Join(p.dir, server.DaemonTokenFile), "")
	must(err)
	_, err = l.daemons.Connect(ctx)
	must(err)
	must(l.daemons.OpenRoutes(ctx))
	return l
}

func (l *soakLoad) String() string {
	return fmt.Sprintf("%d events, %d commands, %d deliveries in rooms, %d jobs, %d lists read",
		l.events.Load(), l.commands.Load(), l.rooms.Received.Load(), l.daemons.Completed.Load(), l.reads.Load())
}

func (l *soakLoad) close() error {
	l.rooms.Stop()
	return l.daemons.Close()
}

// run returns after length, or at the first failure. Each part runs at least once.
func (l *soakLoad) run(ctx context.Context, length time.Duration) error {
	ends := time.Now().Add(length)
	every := func(pause time.Duration, step func(context.Context, int) error) func(context.Context) error {
		return func(ctx context.Context) error {
			tick := time.NewTicker(pause)
			defer tick.Stop()
			over := time.After(time.Until(ends))
			for n := 0; n == 0 || time.Now().Before(ends); n++ {
				if err := step(ctx, n); err != nil {
					return err
				}
				select {
				case <-tick.C:
				case <-over:
				case <-ctx.Done():
					return context.Cause(ctx)
				}
			}
			return nil
		}
	}
	parts := []func(context.Context) error{
		every(5*time.Second, l.command),
		every(time.Second, l.read),
		every(time.Minute, func(ctx context.Context, _ int) error { return l.talk(ctx, min(time.Until(ends), time.Minute)) }),
		every(5*time.Second, l.archive),
	}
	for i, transport := range []string{"ws", "ws", "longpoll"} {
		s, err := (&bench.AgentOptions{Transport: transport}).Open(ctx, l.agents.Configs[i+1])
		if err != nil {
			return fmt.Errorf("connect agent %d: %w", i, err)
		}
		if s.WS != nil {
			defer s.WS.Close()
		}
		parts = append(parts, every(240*time.Millisecond, func(ctx context.Context, n int) error { return l.report(ctx, s, i, n) }))
	}
	return bench.InParallel(ctx, len(parts), len(parts), func(ctx context.Context, i int) error { return parts[i](ctx) })
}

// report sends the agent's nth batch, 24 events of eight tasks. An agent has a new name of tasks every second, a new
// exception every 5 s, and a new queue and worker every minute.
func (l *soakLoad) report(ctx context.Context, s bench.Session, agent, n int) error {
	var events []agentclient.Event
	for task := range 8 {
		id := uuid.NewString()
		for _, kind := range []string{"task.received", "task.started", "task.succeeded"} {
			failure := ""
			if kind == "task.succeeded" && task == 0 {
				kind, failure = "task.failed", fmt.Sprintf(`"exception":"Error%d","exception_message":"order %d",`, n/20, n)
			}
			events = append(events, agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: id, OccurredAt: time.Now(),
				Data: fmt.Sprintf(`{"args":"[%d]",%s"queue":"queue-%d-%d","runtime_ms":12,"task_name":"app.task_%d_%d","worker":"celery@host-%d-%d"}`,
					n, failure, agent, n/250, agent, n/4, agent, n/250)})
		}
	}
	id, payload := agentclient.BatchID(uint64(n+1)), agentclient.AppendEventBatch(nil, events)
	defer l.events.Add(int64(len(events)))
	if s.LP != nil {
		up, err := s.LP.Upload(ctx, agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: id, Payload: payload})
		if err == nil && up.Accepted != 1 {
			err = fmt.Errorf("agent %d: batch %d: %+v", agent, n, up)
		}
		return err
	}
	s.WS.Deadline(time.Now().Add(soakPatience))
	if err := s.WS.Send(agentwire.TypeEventBatch, id, payload); err != nil {
		return err
	}
	for {
		f, err := s.WS.Receive()
		if err != nil {
			return fmt.Errorf("agent %d: batch %d: %w", agent, n, err)
		}
		typ, ack := f.Type, agentclient.ReadAck(&f)
		f.Release()
		switch {
		case typ != agentwire.TypeEventBatchAck:
		case ack.ID != id || ack.Accepted != int64(len(events)):
			return fmt.Errorf("agent %d: batch %d: %+v", agent, n, ack)
		default:
			return nil
		}
	}
}

func (l *soakLoad) command(ctx context.Context, _ int) error {
	defer l.commands.Add(1)
	_, err := (&bench.AgentOptions{Transport: "ws", Commands: 1}).RoundTrips(ctx, l.agents)
	return err
}

func (l *soakLoad) read(ctx context.Context, n int) error {
	defer l.reads.Add(1)
	lists := []string{"tasks", "events", "failures", "commands", "tasks", "workers", "queues", "trends"}
	var query url.Values
	if n%len(lists) == 0 {
		query = url.Values{"state": {"failure"}}
	}
	return l.agents.Target.API(ctx, http.MethodGet, "/projects/default/"+lists[n%len(lists)], query, nil, new(json.RawMessage))
}

// talk connects the sockets, posts for a time, and drops them.
func (l *soakLoad) talk(ctx context.Context, length time.Duration) error {
	defer l.rooms.Drop()
	if err := l.rooms.Connect(ctx); err != nil {
		return err
	}
	l.roomOptions.Duration = max(length, time.Second)
	_, err := l.rooms.Post(ctx)
	return errors.Join(err, l.rooms.Trouble().Err())
}

func (l *soakLoad) archive(ctx context.Context, n int) error {
	d := l.daemons
	if n%12 == 0 {
		if _, err := d.ListResources(ctx); err != nil {
			return err
		}
	}
	return d.Job(ctx, n)
}
