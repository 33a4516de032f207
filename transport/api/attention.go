package api

import (
	"context"

	"signalbox/appliance/access"
	"signalbox/appliance/attention"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// Attention lists what needs a person; *attention.Service does.
type Attention interface {
	List(ctx context.Context, q attention.Query) (attention.List, error)
}

func (a *API) listAttention(c *call, in shape.AttentionQuery) (shape.Attention, error) {
	q := attention.Query{Who: c.who, Project: in.Project}
	switch {
	case mayInRooms(c.who, false, access.Viewer) != nil:
	case c.who.Personal():
		_, by, err := a.actor(c)
		if err != nil {
			return shape.Attention{}, err
		}
		q.InRooms = &by
	default: // not the operator person, whose first use is a write: the status must answer while writes fail
		q.InRooms = &room.Actor{Admin: true}
	}
	list, err := a.Attention.List(c.Context(), q)
	return shape.Attention{Items: each(list.Concerns, showConcern), Truncated: list.More}, err
}

func showConcern(c *attention.Concern) shape.Concern {
	return shape.Concern{Trigger: string(c.Kind), ID: optional.Of(c.ID), Name: optional.Of(c.Name), Title: c.Title, Next: c.Next,
		Key: c.Key, Level: c.Level.String(), Project: optional.Of(c.Project), Of: optional.Of(c.Of), RoomID: optional.Of(c.RoomID),
		Detail: optional.Of(c.Detail), Count: c.Count, Since: maybe(optional.Of(c.Since)), LastAt: maybe(optional.Of(c.LastAt)),
		Until: maybe(optional.Of(c.Until))}
}
