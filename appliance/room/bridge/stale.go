package bridge

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// The outbox keeps messages through an outage. An alarm that is no longer true when it arrives would be read as current, so it
// stays in the room.

// DropOwnAlarm keeps a notification of a bridge's failure from crossing that bridge, which it could do only once the failure is over.
func DropOwnAlarm(tx *store.Tx, n timeline.Notification, bridgeID uuid.UUID) error {
	it, err := timeline.NotificationItem(tx, n)
	if err != nil {
		return err
	}
	isCutOff, err := isCutOffBy(tx, it.RoomNo, bridgeID)
	if err != nil || !isCutOff {
		return err
	}
	return deleteLoneSend(tx, it.No)
}

// DropEndedAlarm keeps an incident's first message from being sent after its end. The channel gets the all-clear alone.
func DropEndedAlarm(tx *store.Tx, roomID uuid.UUID, topic string) error {
	it, err := timeline.TopicItem(tx, roomID, topic)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	return deleteLoneSend(tx, it.No)
}

// noticeInside posts a notice that the room's channel does not get.
func (s *Service) noticeInside(tx *store.Tx, roomNo int64, text string) error {
	cast, err := s.o.Timeline.Cast(tx, roomNo)
	if err != nil {
		return err
	}
	notice := timeline.NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: text, Automatic: true}
	it, err := s.o.Timeline.Append(tx, cast, notice, feed.Audience{})
	if err != nil {
		return err
	}
	return deleteLoneSend(tx, it.No)
}
