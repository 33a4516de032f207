package slack

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/room/bridge/chat"
)

// isStop reports whether a reaction is somebody else's 🛑, for which Slack has two names.
func (r *receiver) isStop(name, userID string) bool {
	return (name == "octagonal_sign" || name == "stop_sign") && userID != r.self.UserID
}

// deliverReaction counts a reaction even if its message cannot be read.
func (r *receiver) deliverReaction(ctx context.Context, c change) error {
	m, err := r.message(ctx, c.channelID, c.ID)
	if err != nil && !errors.Is(err, errNoThreads) && !hasCode(err, channelCodes...) {
		return err
	}
	e := r.bareEvent(c)
	e.ReactionID, e.Key = c.User+" reacted at "+c.At, r.keyOf(m)
	if e.Sender, err = r.user(ctx, c.User); err != nil {
		return err
	}
	return r.store(ctx, c.channelID, e)
}

// reactions lists those of the history that it has not listed before. The history does not say when they were added.
func (r *receiver) reactions(ctx context.Context, channelID string, messages map[string]*message) (events []chat.Event, err error) {
	for _, id := range slices.Sorted(maps.Keys(messages)) {
		for _, userID := range r.whoStopped(messages[id]) {
			if r.fetched[channelID+id+userID] {
				continue
			}
			sender, err := r.user(ctx, userID)
			if err != nil {
				return nil, err
			}
			r.fetched[channelID+id+userID] = true
			events = append(events, chat.Event{Kind: chat.StopReaction, MessageID: id, Sender: sender, At: r.self.now, Key: r.keyOf(messages[id])})
		}
	}
	return events, nil
}

func (r *receiver) whoStopped(m *message) (userIDs []string) {
	for _, reaction := range m.Reactions {
		for _, id := range reaction.Users {
			if r.isStop(reaction.Name, id) {
				userIDs = append(userIDs, id)
			}
		}
	}
	return userIDs
}

// keyOf is zero unless the account has sent the message.
func (r *receiver) keyOf(m *message) (key uuid.UUID) {
	if m != nil && r.self.wrote(m) {
		key, _ = uuid.Parse(m.Metadata.Payload.Key) // a file has none
	}
	return key
}
