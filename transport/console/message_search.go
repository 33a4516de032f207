package console

import (
	"net/http"

	"signalbox/transport/api/shape"
)

type messageHit struct {
	shape.MessageHit
	URL string
}

type messageSearch struct {
	list[messageHit]
	Text string
	Room shape.Named // zero: all rooms
}

func messageSearchPage(v *visit) (*page, error) {
	s := &messageSearch{Text: v.value("q")}
	p := &page{View: "message-search", Data: s, Title: "Search messages", Lead: "In all rooms that you can read, newest first.",
		Crumbs: []link{{Label: "Rooms", URL: v.url("rooms")}}}
	if id := v.value("room"); id != "" {
		if err := v.get(path("rooms", id), &s.Room); err != nil {
			return nil, err
		}
		p.Lead, p.Crumbs = "In this room, newest first.", append(p.Crumbs, link{Label: s.Room.Name, URL: v.url("rooms", id)})
	}
	if s.Text == "" {
		return p, v.need(http.MethodGet, "/room-messages")
	}
	var q shape.MessageSearchQuery
	if err := v.readQuery(&q, "q", "room", "cursor"); err != nil {
		return nil, err
	}
	var found shape.Page[shape.MessageHit]
	if err := v.get(apiQuery("/room-messages", q), &found); err != nil {
		return nil, err
	}
	for _, h := range found.Items {
		thread := query(v.url("rooms", h.Room.ID), "thread", plain(h.ThreadID))
		s.Items = append(s.Items, messageHit{h, thread + "#" + plain(h.Position)})
	}
	if q.Cursor != "" {
		s.First = query(v.here(), "q", s.Text, "room", s.Room.ID)
	}
	if s.SearchedBackTo = found.SearchedBackTo; found.NextCursor != nil {
		s.Next = query(v.here(), "q", s.Text, "room", s.Room.ID, "cursor", *found.NextCursor)
	}
	return p, nil
}
