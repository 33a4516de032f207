package slacktest

import (
	"maps"
	"slices"
)

// Message is a message as the channel's members see it.
type Message struct {
	ID, ThreadID string
	UserID       string
	Username     string // the name that the bot chose for this message
	Text         string // mrkdwn
	Files        []File
	Pings        []string       // ids of users, and "channel", "here", "everyone" or "subteam"
	Broadcast    bool           // a reply that is shown in the channel too
	Unfurls      bool           // Slack would fetch its links
	Fields       map[string]any // further ones, as another app sends them

	edited    string
	deleted   bool
	metadata  object
	reactions map[string][]string // users by the emoji's name
}

type channel struct {
	id, name                  string
	private, member, archived bool
	messages                  []*Message // oldest first
}

func (s *Server) channel(id string) *channel {
	return find(s.channels, func(c *channel) bool { return c.id == id })
}

func (c *channel) message(id string) *Message {
	return find(c.messages, func(m *Message) bool { return m.ID == id && c.shows(m) })
}

// shows reports whether a message is listed. A deleted one is, as a tombstone, while it has replies.
func (c *channel) shows(m *Message) bool { return !m.deleted || len(c.replies(m)) > 0 }

func (c *channel) replies(root *Message) []*Message {
	return filter(c.messages, func(m *Message) bool { return m.ThreadID == root.ID && !m.deleted })
}

// choose returns what applies to the channel's type.
func (c *channel) choose(public, private string) string {
	if c.private {
		return private
	}
	return public
}

func find[T any](all []*T, matches func(*T) bool) *T {
	i := slices.IndexFunc(all, matches)
	if i < 0 {
		return nil
	}
	return all[i]
}

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, item := range all {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// AddUser returns the id of a new user, who is in all channels.
func (s *Server) AddUser(name string) string {
	defer s.lock()()
	id := s.newID("U")
	s.users[id] = name
	return id
}

// AddChannel returns the id of a new channel, without the bot.
func (s *Server) AddChannel(name string, private bool) string {
	defer s.lock()()
	c := &channel{id: s.newID("C"), name: name, private: private}
	s.channels = append(s.channels, c)
	return c.id
}

// Invite adds the bot to a channel.
func (s *Server) Invite(channelID string) {
	defer s.lock()()
	s.channel(channelID).member = true
}

// Kick removes the bot from a channel.
func (s *Server) Kick(channelID string) {
	defer s.lock()()
	c := s.channel(channelID)
	s.emit(c, object{"type": c.choose("channel_left", "group_left")})
	c.member = false
}

// Remove reports that a user has left a channel or was removed from it.
func (s *Server) Remove(channelID, userID string) {
	defer s.lock()()
	c := s.channel(channelID)
	s.publish("member_left_channel", object{"type": "member_left_channel", "user": userID, "channel": c.id,
		"channel_type": c.choose("C", "G"), "team": "T0MOCK", "event_ts": s.newTimestamp()})
}

// Archive archives a channel.
func (s *Server) Archive(channelID string) {
	defer s.lock()()
	c := s.channel(channelID)
	c.archived = true
	s.emit(c, object{"type": c.choose("channel_archive", "group_archive")})
}

// Post posts as m.UserID, and returns the message's id.
func (s *Server) Post(channelID string, m Message) string {
	defer s.lock()()
	m.Files = slices.Clone(m.Files)
	for i := range m.Files {
		f := &m.Files[i]
		f.ID, f.user = s.newID("F"), m.UserID
		s.files = append(s.files, f)
	}
	return s.post(s.channel(channelID), &m)
}

// Edit changes a message as its author.
func (s *Server) Edit(channelID, id, text string) {
	defer s.lock()()
	c := s.channel(channelID)
	s.edit(c, c.message(id), text)
}

// Delete deletes a message as its author.
func (s *Server) Delete(channelID, id string) {
	defer s.lock()()
	c := s.channel(channelID)
	s.delete(c, c.message(id))
}

// React adds a user's reaction, such as "octagonal_sign". Only an app with the scope reactions:read gets its event.
func (s *Server) React(channelID, id, userID, name string) {
	defer s.lock()()
	c := s.channel(channelID)
	m := c.message(id)
	if m.reactions == nil {
		m.reactions = map[string][]string{}
	}
	m.reactions[name] = append(m.reactions[name], userID)
	if c.member && slices.Contains(s.scopes, "reactions:read") {
		s.publish("reaction_added", object{"type": "reaction_added", "user": userID, "reaction": name, "item_user": m.UserID,
			"item": object{"type": "message", "channel": c.id, "ts": id}, "event_ts": s.newTimestamp()})
	}
}

// Messages lists a channel with its replies, oldest first.
func (s *Server) Messages(channelID string) (messages []Message) {
	defer s.lock()()
	for _, m := range s.channel(channelID).messages {
		if !m.deleted {
			messages = append(messages, *m)
		}
	}
	return messages
}

func (s *Server) post(c *channel, m *Message) string {
	m.ID = s.newTimestamp()
	if m.ThreadID != "" {
		parent := c.message(m.ThreadID)
		if parent == nil {
			m.ThreadID = ""
		} else if parent.ThreadID != "" {
			m.ThreadID = parent.ThreadID
		}
	}
	c.messages = append(c.messages, m)
	s.emit(c, s.encode(c, m, true))
	return m.ID
}

func (s *Server) edit(c *channel, m *Message, text string) {
	at := s.newTimestamp()
	event := object{"type": "message", "subtype": "message_changed", "ts": at, "previous_message": s.encode(c, m, true)}
	m.Text, m.edited = text, at[:10]+".000000"
	event["message"] = s.encode(c, m, true)
	s.emit(c, event)
}

func (s *Server) delete(c *channel, m *Message) {
	event := object{"type": "message", "ts": s.newTimestamp(), "previous_message": s.encode(c, m, true)}
	m.deleted = true
	if c.shows(m) {
		maps.Copy(event, object{"subtype": "message_changed", "message": s.encode(c, m, true)})
	} else {
		maps.Copy(event, object{"subtype": "message_deleted", "deleted_ts": m.ID})
	}
	s.emit(c, event)
}

func (s *Server) encode(c *channel, m *Message, allMetadata bool) object {
	o := object{"type": "message", "ts": m.ID, "user": m.UserID, "text": m.Text}
	maps.Copy(o, m.Fields)
	replies := c.replies(m)
	if len(replies) > 0 {
		maps.Copy(o, object{"thread_ts": m.ID, "reply_count": len(replies), "latest_reply": replies[len(replies)-1].ID})
	}
	if m.deleted {
		maps.Copy(o, object{"subtype": "tombstone", "user": "USLACKBOT", "text": "This message was deleted."})
		return o
	}
	if m.ThreadID != "" {
		o["thread_ts"] = m.ThreadID
	}
	if m.edited != "" {
		o["edited"] = object{"user": m.UserID, "ts": m.edited}
	}
	if m.UserID == BotUserID && len(m.Files) == 0 {
		o["bot_id"] = botID
	}
	if m.Username != "" {
		maps.Copy(o, object{"subtype": "bot_message", "username": m.Username})
		delete(o, "user")
	}
	if m.metadata != nil && allMetadata {
		o["metadata"] = m.metadata
	} else if m.metadata != nil {
		o["metadata"] = object{"event_type": m.metadata["event_type"]}
	}
	var reactions []object
	for name, users := range m.reactions {
		reactions = append(reactions, object{"name": name, "users": users, "count": len(users)})
	}
	if reactions != nil {
		o["reactions"] = reactions
	}
	var files []object
	for _, f := range m.Files {
		files = append(files, s.encodeFile(&f))
	}
	if files != nil {
		maps.Copy(o, object{"subtype": "file_share", "files": files})
	}
	return o
}
