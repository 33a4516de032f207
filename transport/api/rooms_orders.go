package api

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/transport/api/shape"
)

func showOrder(o *timeline.Order) shape.Order {
	return shape.Order{ID: o.ID.String(), ParentID: idOrNull(o.ParentID), MessageID: o.MessageID.String(), ThreadID: o.ThreadID.String(),
		Agent:     shape.Named{ID: o.AgentID.String(), Name: o.AgentName},
		Requester: shape.Sender{Kind: string(o.Requester.Kind), ID: o.Requester.ParticipantID(), Name: o.Requester.Name},
		State:     string(o.State), Place: o.Place, Hold: string(o.Hold), Stopping: o.Stopping(), Unreachable: o.Unreachable,
		Reason: string(o.Reason), ExitStatus: o.ExitStatus, Detail: o.Detail, Progress: o.Progress,
		Label: o.Label(), Summary: o.Sentence(), NextStep: o.NextStep(),
		MayCancel: o.MayCancel, MayResume: o.MayResume, MayRepeat: o.MayRepeat,
		CreatedAt: shape.Time(o.CreatedAt), StartedAt: maybe(optional.Of(o.StartedAt)), EndedAt: maybe(optional.Of(o.EndedAt))}
}

// ordersOf returns each agent's latest order for the items, by item number.
func (a *API) ordersOf(ctx context.Context, by room.Actor, roomNo int64, items ...room.Item) (map[int64][]shape.Order, error) {
	orders, err := a.Rooms.Timeline.Orders(ctx, by, roomNo, each(items, func(i *room.Item) int64 { return i.No })...)
	out := map[int64][]shape.Order{}
	for i := range orders {
		out[orders[i].MessageNo] = append(out[orders[i].MessageNo], showOrder(&orders[i]))
	}
	return out, err
}

func (a *API) orderDetail(ctx context.Context, o *timeline.Order) (shape.OrderDetail, error) {
	message, err := a.Rooms.Timeline.Item(ctx, o.MessageID)
	return shape.OrderDetail{Order: showOrder(o), Position: message.Position, Excerpt: truncate.Excerpt(message.Body, 200)}, err
}

func (a *API) listOrders(c *roomCall, q shape.OrdersQuery) (out shape.Page[shape.OrderDetail], err error) {
	limit := min(cmp.Or(q.Limit, a.opts.DefaultPage), maxItemPage)
	orders, err := a.Rooms.Timeline.OpenOrders(c.ctx, c.by, c.room.No, q.Cursor.ID(), limit+1)
	if len(orders) > limit {
		orders, out.NextCursor = orders[:limit], idOrNull(orders[limit-1].ID)
	}
	out.Items = make([]shape.OrderDetail, len(orders))
	for i := 0; i < len(orders) && err == nil; i++ {
		out.Items[i], err = a.orderDetail(c.ctx, &orders[i])
	}
	if err != nil {
		return out, err
	}
	return out, a.mayHear(c.ctx, c.by, c.room)
}

// orderChange acts on an order, and returns the id of the order to show.
type orderChange func(ctx context.Context, by room.Actor, roomNo int64, id uuid.UUID) (uuid.UUID, error)

func (a *API) withOrder(c *actorCall, change orderChange) (out shape.OrderDetail, err error) {
	id := c.id("id")
	roomNo, err := a.Rooms.Timeline.RoomOfOrder(c.ctx, id)
	if err != nil {
		return out, err
	}
	r, err := a.readableRoom(c.ctx, c.by, roomNo, fault.New(fault.NotFound, "order %s does not exist", id))
	if err != nil {
		return out, err
	}
	if id, err = change(c.ctx, c.by, r.No, id); err != nil {
		return out, err
	}
	o, err := a.Rooms.Timeline.Order(c.ctx, c.by, r.No, id)
	if err != nil {
		return out, err
	}
	return a.orderDetail(c.ctx, &o)
}

func (a *API) getOrder(c *actorCall) (shape.OrderDetail, error) {
	return a.withOrder(c, func(_ context.Context, _ room.Actor, _ int64, id uuid.UUID) (uuid.UUID, error) { return id, nil })
}

func (a *API) cancelOrder(c *actorCall) (shape.OrderDetail, error) {
	return a.withOrder(c, func(ctx context.Context, by room.Actor, roomNo int64, id uuid.UUID) (uuid.UUID, error) {
		return id, a.Rooms.Timeline.CancelOrder(ctx, by, roomNo, id)
	})
}

func (a *API) resumeOrder(c *actorCall) (shape.OrderDetail, error) {
	return a.withOrder(c, func(ctx context.Context, by room.Actor, roomNo int64, id uuid.UUID) (uuid.UUID, error) {
		return id, a.Rooms.Timeline.ResumeOrder(ctx, by, roomNo, id)
	})
}

func (a *API) repeatOrder(c *actorCall) (shape.OrderDetail, error) {
	return a.withOrder(c, func(ctx context.Context, by room.Actor, roomNo int64, id uuid.UUID) (uuid.UUID, error) {
		made, err := a.Rooms.Timeline.RepeatOrder(ctx, by, roomNo, id)
		return made.ID, err
	})
}
