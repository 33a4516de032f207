package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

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
	scope   *scope
	agents  []agentclient.Config
	worker  *benchPool
	rooms   *roomLoad
	daemons *daemonLoad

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
	opts := &options{stdio: Stdio{Out: os.Stdout, Err: os.Stderr}, dataDir: p.dir, now: time.Now, requestTimeout: soakPatience}
	opts.out = &printer{stdio: opts.stdio, opts: opts}
	agents, err := (&benchAgents{agents: 4}).openPool(ctx, opts)
	must(err)
	l := &soakLoad{scope: agents.scope, agents: agents.configs[1:], worker: agents}

	rooms := &benchRooms{senders: 10, rooms: 10, receivers: 100, rate: 10, size: 200}
	pool, err := rooms.openPool(ctx, opts)
	must(err)
	l.rooms = newRoomLoad(rooms, opts, pool)
	t.Cleanup(l.rooms.stop)

	l.daemons, err = (&benchDaemons{daemons: 4, entries: 200, progress: 2, window: 1}).newLoad(opts)
	must(err)
	_, err = l.daemons.connect(ctx)
	must(err)
	must(l.daemons.openRoutes(ctx))
	return l
}

func (l *soakLoad) String() string {
	return fmt.Sprintf("%d events, %d commands, %d deliveries in rooms, %d jobs, %d lists read",
		l.events.Load(), l.commands.Load(), l.rooms.received.Load(), l.daemons.completed.Load(), l.reads.Load())
}

func (l *soakLoad) close() error {
	l.rooms.stop()
	return l.daemons.close()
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
		s, err := (&benchAgents{transport: transport}).open(ctx, l.agents[i])
		if err != nil {
			return fmt.Errorf("connect agent %d: %w", i, err)
		}
		if s.ws != nil {
			defer s.ws.Close()
		}
		parts = append(parts, every(240*time.Millisecond, func(ctx context.Context, n int) error { return l.report(ctx, s, i, n) }))
	}
	return inParallel(ctx, len(parts), len(parts), func(ctx context.Context, i int) error { return parts[i](ctx) })
}

// report sends the agent's nth batch, 24 events of eight tasks. An agent has a new name of tasks every second, a new
// exception every 5 s, and a new queue and worker every minute.
func (l *soakLoad) report(ctx context.Context, s benchSession, agent, n int) error {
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
	if s.lp != nil {
		up, err := s.lp.Upload(ctx, agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: id, Payload: payload})
		if err == nil && up.Accepted != 1 {
			err = fmt.Errorf("agent %d: batch %d: %+v", agent, n, up)
		}
		return err
	}
	s.ws.Deadline(time.Now().Add(soakPatience))
	if err := s.ws.Send(agentwire.TypeEventBatch, id, payload); err != nil {
		return err
	}
	for {
		f, err := s.ws.Receive()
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
	_, err := (&benchAgents{transport: "ws", commands: 1}).roundTrips(ctx, l.worker)
	return err
}

func (l *soakLoad) read(ctx context.Context, n int) error {
	defer l.reads.Add(1)
	lists := []string{"tasks", "events", "failures", "commands", "tasks", "workers", "queues", "trends"}
	var query url.Values
	if n%len(lists) == 0 {
		query = url.Values{"state": {"failure"}}
	}
	return l.scope.get(ctx, l.scope.path(lists[n%len(lists)]), query, new(json.RawMessage))
}

// talk connects the sockets, posts for a time, and drops them.
func (l *soakLoad) talk(ctx context.Context, length time.Duration) error {
	defer l.rooms.drop()
	if err := l.rooms.connect(ctx); err != nil {
		return err
	}
	l.rooms.b.duration = max(length, time.Second)
	_, err := l.rooms.post(ctx)
	return errors.Join(err, l.rooms.trouble().err())
}

func (l *soakLoad) archive(ctx context.Context, n int) error {
	d := l.daemons
	if n%12 == 0 {
		if _, err := d.inventory(ctx, map[string]any{"scope": "resources"}, d.b.entries); err != nil {
			return err
		}
	}
	return d.job(ctx, d.pairs[n%len(d.pairs)])
}
