package rooms

import (
	"context"
	"net/http"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// disconnectOldKey closes the connections of an agent whose key was replaced: the protocol lets a WebSocket outlive its key
// (rooms A.2). A failure is only a warning, because the new key is in force and must reach its owner.
func disconnectOldKey(ctx context.Context, o *cli.Options, c *cli.Client, agent shape.RoomAgentDetail) {
	closed, err := closeConnections(ctx, c, agent.ID)
	name := cli.OneLine(agent.Name)
	switch {
	case err != nil:
		o.Out.Say("warning: %s may still be connected with its old key: %s", name, cli.OneLine(err.Error()))
		o.Out.Say("hint: `signalbox connections list --agent %s` shows what to evict", cli.ShellQuote(name))
	case closed > 0:
		o.Out.Say("closed %s of %s; restart it with the new key", human.Count(closed, "connection"), name)
	}
}

func closeConnections(ctx context.Context, c *cli.Client, agentID string) (closed int, err error) {
	var open []shape.Connection
	if err := c.Get(ctx, "/connections", bind.Values(shape.ConnectionsQuery{Agent: shape.UUID(agentID)}), &open); err != nil {
		return 0, err
	}
	for _, connection := range open {
		err := c.Do(ctx, http.MethodDelete, cli.APIPath("connections", connection.ConnectionID), nil, nil, nil)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return closed, err
		}
		closed++
	}
	return closed, nil
}
