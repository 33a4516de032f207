package notify

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// RoomMessage is a message that may mention users. It has no text: what has left the server cannot be deleted with the message.
type RoomMessage struct {
	ID, RoomID   uuid.UUID
	Position     int64
	Room, Sender string
	Mentions     func(personNo int64, name string) bool
}

// NotifyMentioned queues a notification for each mentioned member who has a channel, in the transaction of the message.
func (s *Service) NotifyMentioned(tx *store.Tx, m RoomMessage) error {
	users, err := selectSubscribers(tx, m.RoomID)
	if err != nil {
		return err
	}
	for _, u := range users {
		if !m.Mentions(u.personNo, u.name) {
			continue
		}
		n := Notification{Trigger: Mentioned, Collected: 1}
		if n.ID, err = newID(); err != nil {
			return err
		}
		now, subject := tx.Now().UTC(), oneLine(cut(m.Sender, maxName)+" mentioned you in "+cut(m.Room, maxName))
		b := body{SchemaVersion: 1, ID: n.ID.String(), Type: string(Mentioned), Subject: subject, Text: subject + "\n", Name: m.Room,
			Collected: 1, Timestamp: now, FirstAt: now, LastAt: now, URL: s.link(fmt.Sprintf("/rooms/%s#%d", m.RoomID, m.Position)),
			Data: map[string]string{"room_id": m.RoomID.String(), "message_id": m.ID.String(), "sender": m.Sender}}
		if b.URL != nil {
			b.Text += *b.URL + "\n"
		}
		if n.Subject, n.Body, err = encodeBody(subject, &b); err != nil {
			return err
		}
		if err := addToOutbox(tx, n, 0, u.channelNo); err != nil {
			return err
		}
		tx.Hint(s.wakeDue)
	}
	return nil
}

// mayReachUser checks before each attempt that whoever set the channel up still has access, and that its user is still in the room.
func mayReachUser(tx store.Reader, c *Channel, m Message) error {
	who, err := access.PrincipalByID(tx, c.SettingsBy)
	switch {
	case fault.Is(err, fault.Unauthenticated), fault.Is(err, fault.Forbidden):
		return &SendError{Msg: "the key or account that set up this channel is no longer valid; set the channel up again", Permanent: true}
	case err != nil:
		return err
	case who.PublicRoomsOnly(): // a mention names its room and sender
		return &SendError{Msg: "the key that set up this channel can no longer read your rooms; set the channel up again", Permanent: true}
	}
	var b body
	if err := json.Unmarshal(m.Body, &b); err != nil || Trigger(b.Type) != Mentioned {
		return err
	}
	roomID, err := uuid.Parse(b.Data["room_id"])
	if err != nil {
		return err
	}
	users, err := selectSubscribers(tx, roomID)
	if err == nil && !slices.ContainsFunc(users, func(u subscriber) bool { return u.channelNo == c.No }) {
		return &SendError{Msg: "you are no longer in the room", Permanent: true}
	}
	return err
}
