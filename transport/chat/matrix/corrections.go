package matrix

import (
	"context"
	"net/url"
	"slices"

	"signalbox/appliance/room/bridge/chat"
)

// maxCorrectionEvents is how far Corrections reads back.
const maxCorrectionEvents = 2000

// Corrections implements chat.Corrector. It reads back past the cursor: a room can hide what happened while the account was away,
// but a message from before then still shows that it was redacted.
func (s *Service) Corrections(ctx context.Context, sub chat.Subscription) (events []chat.Event, err error) {
	read := 0
	err = s.pages(ctx, api+roomPath(sub.ChannelID, "messages"), url.Values{"dir": {"b"}}, func(page []event) (bool, error) {
		for _, raw := range page {
			if e, ok := raw.correction(); ok {
				events = append(events, e)
			}
		}
		read += len(page)
		return read < maxCorrectionEvents, nil
	})
	slices.Reverse(events)
	return events, err
}

// correction is ok for an edit, a redaction, and an event that was redacted.
func (e event) correction() (chat.Event, bool) {
	if by := e.Unsigned.Redacted; by != nil && e.Type != "m.room.redaction" {
		return chat.Event{Kind: chat.Deleted, MessageID: e.ID, Sender: chat.User{ID: by.Sender}}, true
	}
	out, ok := e.convert()
	return out, ok && (out.Kind == chat.Edited || out.Kind == chat.Deleted)
}
