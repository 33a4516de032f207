package api

import (
	"cmp"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room/reading"
	"signalbox/transport/api/shape"
)

func (a *API) searchMessages(c *actorCall, q shape.MessageSearchQuery) (out shape.Page[shape.MessageHit], err error) {
	want := reading.SearchQuery{Text: q.Q, Before: q.Cursor.ID(), Limit: int(min(cmp.Or(q.Limit, int64(a.opts.DefaultPage)), maxItemPage))}
	if q.Room != "" {
		r, err := a.Rooms.Directory.Room(c.ctx, c.by, q.Room.ID())
		if err != nil {
			return out, err
		}
		if err := a.mayHear(c.ctx, c.by, r); err != nil {
			return out, err
		}
		want.RoomNo = r.No
	}
	found, err := a.Rooms.Reading.Search(c.ctx, c.by, want)
	return shape.Page[shape.MessageHit]{Items: each(found.Hits, showMessageHit), NextCursor: idOrNull(found.Next),
		SearchedBackTo: maybe(optional.Of(found.SearchedBackTo))}, err
}

func showMessageHit(h *reading.Hit) shape.MessageHit {
	return shape.MessageHit{ID: h.ID.String(), Room: *showNamed(h.Room.ID, h.Room.Name), Position: h.Position, ThreadID: idOrNull(h.ThreadID),
		SenderName: h.SenderName, Excerpt: h.Excerpt, At: shape.Time(h.At)}
}
