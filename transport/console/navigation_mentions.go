package console

import (
	"time"

	"signalbox/transport/api/shape"
)

// unreadMentions is the badge in the top bar. It leads to the newest mention.
type unreadMentions struct {
	Count             int
	URL, Sender, Room string
}

// unreadMentions is zero if they cannot be read: the page works without them.
func (v *visit) unreadMentions() (m unreadMentions) {
	var unread shape.UnreadRooms
	if v.get("/unread", &unread) != nil {
		return m
	}
	var newest time.Time
	for _, r := range unread.Rooms {
		m.Count += r.Mentions
		if last := r.LastMention; last != nil && time.Time(last.At).After(newest) {
			newest = time.Time(last.At)
			m.URL, m.Sender, m.Room = v.url("rooms", r.RoomID)+"#"+plain(last.Position), last.Sender.Name, r.Name
		}
	}
	return m
}
