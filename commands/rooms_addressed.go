package commands

import (
	"context"
	"strings"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// adviseAddressed says on stderr that a message addresses no agent, and which of its mentions reach nobody.
func (o *options) adviseAddressed(ctx context.Context, s speaker, p shape.Posted) {
	if p.Item.Kind == "message" && len(p.Statuses) == 0 && len(p.Answers) == 0 {
		o.out.say("it addresses no agent")
	}
	o.adviseUnreached(ctx, s, p.Item)
}

// adviseUnreached warns of mentions that reach nobody. The message is stored, so a failure to find out is no error.
func (o *options) adviseUnreached(ctx context.Context, s speaker, posted shape.Item) {
	var r shape.RoomDetail
	if !posted.MayMention() || s.client.get(ctx, apiPath("rooms", s.room), nil, &r) != nil {
		return
	}
	for _, warning := range r.Mentionable().Unreached(posted.Body) {
		o.out.say("%s", oneLine(warning))
	}
}

// adviseNamesakes says on stderr that a room's name is another's too.
func (o *options) adviseNamesakes(ctx context.Context, c *client, id, name string) {
	var answer shape.Matches
	if c.get(ctx, "/resolve", bind.Values(shape.ResolveNameQuery{Kind: kindRoom, Text: name}), &answer) != nil {
		return // the room is made
	}
	var others []string
	for _, m := range answer.Matches {
		if m.Name == name && m.ID != id {
			others = append(others, m.ID)
		}
	}
	if len(others) > 0 {
		o.out.say("another room is called %s too: %s; the name is now ambiguous, so use ids", oneLine(name),
			strings.Join(others, ", "))
	}
}
