package api

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/revision"
	"signalbox/transport/api/shape"
)

func (a *API) editMessage(c *actorCall, in shape.MessagePatch) (shape.RevisedMessage, error) {
	return a.reviseMessage(c, "room_message.edited", func(ctx context.Context, by room.Actor, id uuid.UUID) (revision.Result, error) {
		return a.Rooms.Editor.Edit(ctx, by, id, in.Body)
	})
}

func (a *API) deleteMessage(c *actorCall) (shape.RevisedMessage, error) {
	return a.reviseMessage(c, "room_message.deleted", a.Rooms.Editor.Delete)
}

func (a *API) reviseMessage(c *actorCall, action string,
	change func(context.Context, room.Actor, uuid.UUID) (revision.Result, error)) (out shape.RevisedMessage, err error) {
	item, r, err := a.roomOfItem(c.ctx, c.by, c.id("id"))
	if err != nil {
		return out, err
	}
	ctx := a.opts.Acts.WithAct(c.ctx, func(id string) (audit.Entry, error) {
		return c.auditEntry(action, "room", r.ID.String(), map[string]any{"item_id": id, "position": item.Position, "author": item.SenderName})
	})
	done, err := change(ctx, c.by, item.ID)
	if err != nil {
		return out, err
	}
	if done.EraseErr != nil {
		a.logTrouble(c.Request, done.EraseErr, "cannot erase the old content of a message; it will be tried again")
	}
	return shape.RevisedMessage{Item: showItem(r.ID, &done.Item), Erased: !done.Item.Erasing, FilesKept: done.FilesKept}, nil
}

func (a *API) listMessageRecipients(c *actorCall) (out shape.MessageRecipients, err error) {
	item, r, err := a.roomOfItem(c.ctx, c.by, c.id("id"))
	if err != nil {
		return out, err
	}
	members, _, err := a.Rooms.Directory.Members(c.ctx, r.ID)
	if err != nil {
		return out, err
	}
	runners, err := a.Rooms.Timeline.RunnersGiven(c.ctx, item)
	if err != nil {
		return out, err
	}
	out = shape.MessageRecipients{Received: []shape.Named{}, Others: []shape.Named{}, Bridge: showRoomBridge(&r)}
	for i := range members {
		agent, list := &members[i].Agent, &out.Others
		sent, err := a.eventWasSent(c.ctx, agent.No, &item)
		if err != nil {
			return out, err
		}
		if sent || item.SentBy(agent.Actor()) || slices.Contains(runners, agent.No) {
			list = &out.Received
		}
		*list = append(*list, *showNamed(agent.ID, agent.Name))
	}
	return out, nil
}

func (a *API) eventWasSent(ctx context.Context, agentNo int64, item *room.Item) (bool, error) {
	event, found, err := a.Rooms.Feed.Find(ctx, agentNo, item.No)
	if err != nil || !found {
		return false, err
	}
	handled := event.Kind == room.EventMessage && event.Flag && !event.Unhandled && !item.Deleted() // deleting marks it too
	written := func(d connection.Delivery) bool { return d.Skip == "" }
	return handled || slices.ContainsFunc(a.Rooms.Connections.Deliveries(agentNo, event.Sequence), written), nil
}
