package queues

import (
	"context"
	"encoding/json"
	"net/url"

	"signalbox/appliance/agent/command"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// fallbackSearch is how many of the agent's newest retries are searched.
const fallbackSearch = 2000

// findFallback returns the retry with recorded arguments that the server issued when c failed for lack of the original ones, or
// nil. Reporting only the failure would invite a retry of a task that is queued already.
func findFallback(ctx context.Context, s *cli.Scope, c shape.Command) (*cli.Record[shape.Command], error) {
	if !command.LacksArguments(cli.Text(c.Error)) || !retryPayloadOf(c).RecordedArguments || c.CompletedAt == nil {
		return nil, nil
	}
	query := url.Values{"action": {c.Action}, "agent_id": {cli.Text(c.AgentID)}}
	retries, _, err := cli.List[shape.Command](ctx, s, s.Path("commands"), query, fallbackSearch)
	if err != nil {
		return nil, err
	}
	for _, r := range retries {
		sameCommit := r.V.IssuedAt.Std().Equal(c.CompletedAt.Std())
		if sameCommit && cli.Text(r.V.TargetID) == cli.Text(c.TargetID) && retryPayloadOf(r.V).Args != nil {
			return &r, nil
		}
	}
	return nil, nil
}

type retryPayload struct {
	RecordedArguments bool              `json:"recorded_arguments"`
	Args              []json.RawMessage `json:"override_args"`
}

func retryPayloadOf(c shape.Command) (p retryPayload) {
	_ = json.Unmarshal(c.Payload, &p) // another action's payload has neither field
	return p
}
