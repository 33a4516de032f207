package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// CommandsResult is what the round trips measured.
type CommandsResult struct {
	Issued  int       `json:"issued"`
	Receipt Quantiles `json:"issue_to_receipt"`
	Result  Quantiles `json:"issue_to_result"`
}

// benchCommandTimeout bounds one round trip; the published default of a command is 60 s.
const benchCommandTimeout = 60 * time.Second

// resultLook is how often the server is asked whether it has stored the result: the API of the protocol has no other way.
const resultLook = 2 * time.Millisecond

// RoundTrips issues commands to the first agent, one after the other. The agent answers at once, so what is measured is
// the server and the way.
func (b *AgentOptions) RoundTrips(ctx context.Context, pool *AgentPool) (CommandsResult, error) {
	s, err := b.Open(ctx, pool.Configs[0])
	if err != nil {
		return CommandsResult{}, fmt.Errorf("connect: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	received := make(chan receipt, 1)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := s.serve(ctx, received); err != nil {
			cancel(err)
		}
	}()
	toReceipt, toResult := agentclient.NewHistogram(), agentclient.NewHistogram()
	for range b.Commands {
		got, done, err := roundTrip(ctx, pool, received)
		if err != nil {
			return CommandsResult{}, err
		}
		_, _ = toReceipt.RecordValue(max(got.Microseconds(), 1)), toResult.RecordValue(max(done.Microseconds(), 1))
	}
	cancel(nil)
	if s.WS != nil {
		err = s.WS.Close()
	}
	<-ended
	return CommandsResult{Issued: b.Commands, Receipt: QuantilesOf(toReceipt), Result: QuantilesOf(toResult)}, err
}

// receipt is a command that reached its agent.
type receipt struct {
	id string
	at time.Time
}

// roundTrip issues one command and returns the time to its receipt and to its stored result.
func roundTrip(ctx context.Context, pool *AgentPool, received <-chan receipt) (got, done time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, benchCommandTimeout)
	defer cancel()
	body := shape.TaskCommand{TaskTarget: shape.TaskTarget{Engine: "celery", TaskID: uuid.NewString()}}
	body.AgentID = shape.UUID(pool.ids[0])
	start := time.Now()
	var cmd shape.Command
	if err := pool.Target.API.post(ctx, pool.path("commands/cancel-task"), body, &cmd); err != nil {
		return 0, 0, fmt.Errorf("issue: %w", err)
	}
	for arrived := false; !arrived; {
		select {
		case r := <-received:
			arrived = r.id == cmd.ID // others waited for this agent before the bench
			got = r.at.Sub(start)
		case <-ctx.Done():
			return 0, 0, fmt.Errorf("command %s did not arrive: %w", cmd.ID, context.Cause(ctx))
		}
	}
	for cmd.Status != "completed" {
		select {
		case <-time.After(resultLook):
		case <-ctx.Done():
			return 0, 0, fmt.Errorf("result of command %s was not stored: %w", cmd.ID, context.Cause(ctx))
		}
		if err := pool.Target.API.get(ctx, pool.path("commands/"+cmd.ID), nil, &cmd); err != nil {
			return 0, 0, fmt.Errorf("look for the result: %w", err)
		}
	}
	return got, time.Since(start), nil
}

// serve answers every command with an acknowledgement and a result until ctx ends.
func (s Session) serve(ctx context.Context, received chan<- receipt) error {
	if s.WS != nil {
		return s.serveWS(ctx, received)
	}
	for ctx.Err() == nil {
		cmds, err := s.LP.Poll(ctx, 30*time.Second, 50)
		at := time.Now()
		if err != nil {
			return unlessOver(ctx, err)
		}
		for _, c := range cmds {
			if _, err := s.LP.Upload(ctx,
				agentclient.Outgoing{Type: agentwire.TypeCommandAck, ID: c.ID, Payload: []byte(agentclient.AckPayload)},
				agentclient.Outgoing{Type: agentwire.TypeCommandResult, ID: c.ID, Payload: []byte(agentclient.ResultPayload(true, "{}", ""))}); err != nil {
				return unlessOver(ctx, err)
			}
			received <- receipt{c.ID, at}
		}
	}
	return nil
}

func (s Session) serveWS(ctx context.Context, received chan<- receipt) error {
	for {
		f, err := s.WS.Receive()
		at := time.Now()
		if err != nil {
			return unlessOver(ctx, err)
		}
		typ, id := f.Type, f.ID
		f.Release()
		if typ != agentwire.TypeCommand {
			continue
		}
		if err := errors.Join(s.WS.SendJSON(agentwire.TypeCommandAck, id, agentclient.AckPayload),
			s.WS.SendJSON(agentwire.TypeCommandResult, id, agentclient.ResultPayload(true, "{}", ""))); err != nil {
			return unlessOver(ctx, err)
		}
		received <- receipt{id, at}
	}
}

// unlessOver is err, or nil when the bench is over and the session was to end.
func unlessOver(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
