package api

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/explain"
	"signalbox/transport/api/shape"
)

// roomsResource is the resource of the scopes of the rooms plane.
const roomsResource = "rooms"

func (a *API) getItem(c *actorCall) (out shape.Item, err error) {
	item, r, err := a.roomOfItem(c.ctx, c.by, c.id("id"))
	if err != nil {
		return out, err
	}
	orders, err := a.ordersOf(c.ctx, c.by, r.No, item)
	out = showItem(r.ID, &item)
	out.Orders = orders[item.No]
	return out, err
}

func (a *API) explainItem(c *actorCall, q shape.ExplainMessageQuery) (out shape.ItemExplanation, err error) {
	atBridge, err := a.explainAtBridge(c, q)
	if err != nil || q.Agent == "" {
		return atBridge, err
	}
	f, queued, err := a.explainFacts(c, c.id("id"), q.Agent.ID())
	if err != nil {
		return out, err
	}
	e := explain.Explain(f)
	out = shape.ItemExplanation{Item: showItem(f.Room.ID, &f.Item), Agent: shape.Named{ID: f.Agent.ID.String(), Name: f.Agent.Name},
		Code:    string(e.Code),
		Summary: e.Summary, Sentences: append(e.Sentences, atBridge.Sentences...), Queued: queued, DroppedThrough: f.Dropped,
		Deliveries: each(f.Deliveries, func(d *explain.Delivery) shape.RoomDelivery {
			return shape.RoomDelivery{ConnectionID: d.Connection, Generation: d.Generation, Transport: d.Transport, Outcome: d.Outcome,
				At: shape.Time(d.At)}
		}),
		Connections: each(e.Paths, func(p *explain.Path) shape.DeliveryPath {
			return shape.DeliveryPath{ConnectionID: p.Connection, State: string(p.State), Text: p.Text}
		})}
	if e.Addressed != nil {
		out.Addressed = &shape.Addressed{Value: e.Addressed.Value, Rule: string(e.Addressed.Rule), Text: e.Addressed.Text}
	}
	return out, nil
}

// explainAtBridge has no sentences if the item's room is not bridged.
func (a *API) explainAtBridge(c *actorCall, q shape.ExplainMessageQuery) (out shape.ItemExplanation, err error) {
	item, r, err := a.roomOfItem(c.ctx, c.by, c.id("id"))
	if q.Agent == "" && (fault.Is(err, fault.NotFound) || err == nil && !r.Bridged()) {
		return out, invalid(inQuery, "agent", "is required, except for a message in a bridged room")
	}
	if err != nil || !r.Bridged() {
		return out, err
	}
	x, err := a.Rooms.Bridges.Explain(c.ctx, c.by, item)
	if err != nil {
		return out, err
	}
	return shape.ItemExplanation{Item: showItem(r.ID, &item), Code: x.Code, Summary: x.Sentences[len(x.Sentences)-1], Sentences: x.Sentences,
		Deliveries: []shape.RoomDelivery{}, Connections: []shape.DeliveryPath{}}, nil
}

// explainFacts gathers what an explanation looks at. The parts are read one after the other: an answer is of a moment.
func (a *API) explainFacts(c *actorCall, itemID, agentID uuid.UUID) (f explain.Facts, queued *shape.Queued, err error) {
	if f.Item, f.Room, err = a.roomOfItem(c.ctx, c.by, itemID); err != nil {
		return f, nil, err
	}
	if f.Agent, err = a.Rooms.Identity.AgentSeenBy(c.ctx, c.by, agentID); err != nil {
		return f, nil, err
	}
	members, _, err := a.Rooms.Directory.Members(c.ctx, f.Room.ID)
	if err != nil {
		return f, nil, err
	}
	for i := range members {
		if members[i].Agent.No == f.Agent.No {
			f.Member = &members[i]
		}
	}
	if f.Sender, err = a.senderOf(c.ctx, &f.Item, members); err != nil {
		return f, nil, err
	}
	orders, err := a.Rooms.Timeline.Orders(c.ctx, c.by, f.Room.No, f.Item.No)
	if err != nil {
		return f, nil, err
	}
	for i := range orders {
		if orders[i].AgentNo == f.Agent.No {
			f.Order = &orders[i].Order
		}
	}
	f.Role = a.Rooms.Connections.RoleHolders(f.Room.No)[f.Agent.No]
	// Connections first: what they have read is then not ahead of what the buffer is known to hold.
	f.Connections = covering(a.Rooms.Connections, f.Agent.No, f.Room.No)
	event, found, err := a.Rooms.Feed.Find(c.ctx, f.Agent.No, f.Item.No)
	if err != nil {
		return f, nil, err
	}
	if found {
		f.Queued = &explain.Queued{Sequence: event.Sequence, Flag: event.Flag, At: event.At, Unhandled: event.Unhandled}
		queued = &shape.Queued{Sequence: event.Sequence, Kind: event.Kind.String(), Flag: event.Flag, At: shape.Time(event.At)}
		for _, d := range a.Rooms.Connections.Deliveries(f.Agent.No, event.Sequence) {
			f.Deliveries = append(f.Deliveries, explain.Delivery{Connection: d.ConnectionID, Generation: d.Generation,
				Transport: string(d.Transport), Outcome: outcomeOf(d.Skip), At: d.At})
		}
	}
	f.Dropped, err = a.Rooms.Feed.DroppedThrough(c.ctx, f.Agent.No, f.Room.No)
	return f, queued, err
}

func outcomeOf(s connection.Skip) string {
	switch s {
	case "":
		return explain.OutcomeDelivered
	case connection.SkipFiltered:
		return explain.OutcomeFiltered
	case connection.SkipGap:
		return explain.OutcomeGap
	}
	return explain.OutcomeNotCovered
}

// senderOf is the sender as it is known now; of one that is gone only what the item says.
func (a *API) senderOf(ctx context.Context, i *room.Item, members []room.Member) (room.Actor, error) {
	gone := room.Actor{Kind: i.SenderKind, No: i.SenderNo, Name: i.SenderName}
	id, err := uuid.Parse(i.SenderID)
	if err != nil {
		return gone, nil
	}
	gone.ID = id
	switch i.SenderKind {
	case room.KindPerson:
		p, err := a.Rooms.Identity.Person(ctx, id)
		if fault.Is(err, fault.NotFound) {
			return gone, nil
		}
		return p.Actor(), err
	case room.KindAgent:
		for k := range members {
			if members[k].Agent.ID == id {
				return members[k].Agent.Actor(), nil
			}
		}
		ag, err := a.Rooms.Identity.Agent(ctx, id)
		if fault.Is(err, fault.NotFound) {
			return gone, nil
		}
		return ag.Actor(), err
	}
	return gone, nil
}
