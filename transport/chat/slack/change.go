package slack

import (
	"cmp"
	"slices"

	"signalbox/appliance/room/bridge/chat"
)

// tombstone is the subtype of a deleted message that has replies, and the mode of a deleted file.
const tombstone = "tombstone"

// spoken has the subtypes of what somebody wrote, as opposed to joins, topics and the like.
var spoken = []string{"", "bot_message", "file_share", "me_message", "thread_broadcast"}

// change is one thing that an event says has happened in a paired channel. A cursor may store it, so what it exports holds no text.
type change struct {
	Kind   chat.EventKind `json:"kind"`
	ID     string         `json:"id,omitempty"`
	Thread string         `json:"thread,omitempty"`
	User   string         `json:"user,omitempty"`
	File   string         `json:"file,omitempty"`
	At     string         `json:"at"`

	channelID  string
	message    *message // of a post or an edit
	envelopeID string   // set while it is postponed by this call of Receive
}

func (c change) hasContent() bool { return c.Kind == chat.Posted || c.Kind == chat.Edited }

// bareEvent converts a change that has no content.
func (r *receiver) bareEvent(c change) chat.Event {
	return chat.Event{Kind: c.Kind, MessageID: c.ID, ThreadID: c.Thread, FileID: c.File, Sender: chat.User{ID: c.User},
		At: timeOf(c.At), Age: r.self.age(timeOf(c.At))}
}

// changesIn reads an event without asking Slack anything.
func (r *receiver) changesIn(e *message) (changes []change) {
	at := cmp.Or(e.EventTimestamp, e.Timestamp)
	switch {
	case e.Type == "file_deleted": // it need not name a channel
		for id := range r.cursors {
			changes = append(changes, change{Kind: chat.FileDeleted, File: e.FileID, At: at, channelID: id})
		}
	case e.Type == "reaction_added" && e.Item != nil && r.cursors[e.Item.Channel] != nil && r.isStop(e.Reaction, e.User):
		changes = []change{{Kind: chat.StopReaction, ID: e.Item.Timestamp, User: e.User, At: at, channelID: e.Item.Channel}}
	case r.cursors[e.Channel] == nil:
	case e.Type == "member_left_channel" && e.User != r.self.UserID:
		changes = []change{{Kind: chat.Removed, ID: e.User + " left " + at, User: e.User, At: at, channelID: e.Channel}}
	case e.Type == "message":
		changes = r.messageChanges(e, at)
	}
	return changes
}

func (r *receiver) messageChanges(e *message, at string) (changes []change) {
	if e.SubType == "message_changed" && e.SubMessage != nil {
		changes = deletedFiles(e.Channel, e.SubMessage, at)
	}
	kind, m := classify(e)
	if m == nil || !slices.Contains(spoken, m.SubType) || kind == chat.Posted && m.Timestamp <= r.cursors[e.Channel].Paired {
		return changes
	}
	c := change{Kind: kind, ID: m.Timestamp, Thread: m.threadID(), At: at, channelID: e.Channel, message: m}
	switch {
	case !r.self.wrote(m):
		c.User = cmp.Or(m.User, m.BotID)
	case kind != chat.Deleted: // an admin can delete the bot's message, and Slack does not say who did
		return changes
	}
	return append(changes, c)
}

// deletedFiles lists the files of which a message has only a tombstone.
func deletedFiles(channelID string, m *message, at string) (changes []change) {
	for _, f := range contentOf(m).files {
		if f.Mode == tombstone {
			changes = append(changes, change{Kind: chat.FileDeleted, ID: m.Timestamp, File: f.ID, At: at, channelID: channelID})
		}
	}
	return changes
}

// classify says what happened to which message. The message is nil if nothing did.
func classify(e *message) (chat.EventKind, *message) {
	changed, previous := e.SubMessage, e.PreviousMessage
	switch {
	case e.SubType == "message_deleted":
		return chat.Deleted, cmp.Or(previous, &message{Timestamp: e.DeletedTimestamp})
	case e.SubType != "message_changed" || changed == nil:
		return chat.Posted, e
	case changed.SubType == tombstone:
		return chat.Deleted, cmp.Or(previous, &message{Timestamp: changed.Timestamp})
	case previous != nil && contentOf(previous).saysTheSame(contentOf(changed)):
		return "", nil // a link's preview, or the count of replies
	}
	return chat.Edited, changed
}

func (r *receiver) relays(m *message) bool {
	return slices.Contains(spoken, m.SubType) && !r.self.wrote(m)
}

func (r *receiver) isOwnPost(m *message) bool {
	return slices.Contains(spoken, m.SubType) && r.self.wrote(m)
}

// threadID is "" for a message that is not a reply.
func (m *message) threadID() string {
	if m.ThreadTimestamp == m.Timestamp {
		return ""
	}
	return m.ThreadTimestamp
}
