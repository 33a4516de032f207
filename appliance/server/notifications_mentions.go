package server

import (
	"signalbox/appliance/notify"
	"signalbox/appliance/room"
	"signalbox/store"
)

// mentioning notifies the users that an item mentions, other than its sender.
func (p *notifications) mentioning(tx *store.Tx, r *room.Room, it room.Item) error {
	mentions := room.ReadMentions(it.Body)
	return p.service.NotifyMentioned(tx, notify.RoomMessage{ID: it.ID, RoomID: r.ID, Position: it.Position, Room: r.Name, Sender: it.SenderName,
		Mentions: func(personNo int64, name string) bool {
			return mentions.Person(name) && (it.SenderKind != room.KindPerson || it.SenderNo != personNo)
		}})
}
