package rooms

import (
	"context"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// adviseAddressed says on stderr that a message addresses no agent, and which of its mentions reach nobody.
func adviseAddressed(ctx context.Context, o *cli.Options, s speaker, p shape.Posted) {
	if p.Item.Kind == "message" && len(p.Statuses)+len(p.Answers)+len(p.Orders) == 0 {
		o.Out.Say("it addresses no agent")
	}
	adviseUnreached(ctx, o, s, p.Item)
}

// adviseUnreached warns of mentions that reach nobody. The message is stored, so a failure to find out is no error.
func adviseUnreached(ctx context.Context, o *cli.Options, s speaker, posted shape.Item) {
	var r shape.RoomDetail
	if !posted.MayMention() || s.client.Get(ctx, cli.APIPath("rooms", s.room), nil, &r) != nil {
		return
	}
	for _, warning := range r.Mentionable().Unreached(posted.Body) {
		o.Out.Say("%s", cli.OneLine(warning))
	}
}
