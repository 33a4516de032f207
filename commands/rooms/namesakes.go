package rooms

import (
	"context"
	"strings"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// roomsNamed returns the ids of the rooms of that name, but for one. It only serves advice, so a failure to find out is no error.
func roomsNamed(ctx context.Context, c *cli.Client, name, except string) (ids []string) {
	var answer shape.Matches
	if c.Get(ctx, "/resolve", bind.Values(shape.ResolveNameQuery{Kind: cli.KindRoom, Text: name}), &answer) != nil {
		return nil
	}
	for _, m := range answer.Matches {
		if m.Name == name && m.ID != except {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// confirmNamesake asks on a terminal before a second room gets a name, since that name then finds neither. A script gets its room.
func confirmNamesake(ctx context.Context, o *cli.Options, c *cli.Client, name string) error {
	if !o.Stdio.InIsTerminal || len(roomsNamed(ctx, c, name, "")) == 0 {
		return nil
	}
	o.Out.Say("a room is called %s already; to add an agent to it, run `signalbox rooms invite ROOM AGENT`", cli.OneLine(name))
	return new(cli.Confirmation).Ask(o, "Create a second room of that name?")
}

// adviseNamesakes says on stderr that a room's name is another's too.
func adviseNamesakes(ctx context.Context, o *cli.Options, c *cli.Client, id, name string) {
	if others := roomsNamed(ctx, c, name, id); len(others) > 0 {
		o.Out.Say("another room is called %s too: %s; the name is now ambiguous, so use ids", cli.OneLine(name),
			strings.Join(others, ", "))
	}
}
