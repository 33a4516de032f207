package api

import (
	"signalbox/appliance/access"
	"signalbox/appliance/notify"
	"signalbox/transport/api/shape"
)

func mentionChannelRoutes() []route {
	return section{title: "Mention notifications", where: everywhere, resource: roomsResource, readers: access.Viewer, writers: access.Operator}.of(
		route{at: "GET /mention-channel", id: "getMentionChannel", op: noInput[shape.MentionChannel]((*API).getMentionChannel),
			about: "Show where the caller's mentions go. A non-personal key acts as the operator user."},
		route{at: "PUT /mention-channel", id: "setMentionChannel",
			op: withBody[deferred[shape.SetMentionChannel], shape.MadeChannel]((*API).setMentionChannel),
			about: "Send the caller's mentions to a channel. It replaces the previous one, and reaches only public addresses unless " +
				"`room.notify_private_addresses` is on. A key also needs `rooms:read`."},
		route{at: "DELETE /mention-channel", id: "deleteMentionChannel", op: noInput[none]((*API).deleteMentionChannel),
			about: "Delete the caller's channel and its notifications. Idempotent."},
		route{at: "POST /mention-channel/test", id: "testMentionChannel", also: []int{404, 429},
			op:    noInput[shape.Notification]((*API).testMentionChannel),
			about: "Send a test message to the caller's channel. Its `state` is delivered, or dead with `last_error`."},
	)
}

func (a *API) getMentionChannel(c *actorCall) (out shape.MentionChannel, err error) {
	channel, last, err := a.Notifications.UserChannel(c.ctx, c.by.No)
	if channel != nil {
		out.Channel = new(showChannel(channel))
	}
	if last != nil {
		out.Last = new(showNotification(last))
	}
	return out, err
}

func (a *API) setMentionChannel(c *call, body deferred[shape.SetMentionChannel]) (out shape.MadeChannel, err error) {
	if err := mayInRooms(c.who, false, access.Viewer); err != nil { // a mention names its room and sender
		return out, err
	}
	in, checks := body.decode()
	settings := a.channelSettings(checks, notify.Kind(in.Kind), in.Settings)
	if err := checks.err(); err != nil {
		return out, err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return out, err
	}
	m, err := a.Notifications.SetUserChannel(ctx, c.who, by.No, notify.Kind(in.Kind), settings)
	return showMade(c, &m), err
}

func (a *API) deleteMentionChannel(c *actorCall) (none, error) {
	return none{}, a.Notifications.DeleteUserChannel(c.ctx, c.who, c.by.No)
}

func (a *API) testMentionChannel(c *actorCall) (out shape.Notification, err error) {
	if err := c.countIn(a.opts.ChannelTests); err != nil {
		return out, err
	}
	n, err := a.Notifications.TestUserChannel(c.ctx, c.who, c.by.No)
	return showNotification(&n), err
}
