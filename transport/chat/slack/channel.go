package slack

import (
	"context"
	"errors"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"signalbox/appliance/room/bridge/chat"
)

const (
	pageSize = 200
	// maxHistory bounds the messages of a channel that are held in memory.
	maxHistory = 5000
)

// channelID matches an id, or a link to a channel or one of its messages. Names have no capitals.
var channelID = regexp.MustCompile(`(?:^|/archives/|/client/\w+/)([CGD][A-Z0-9]{2,})(?:$|[/?])`)

// Join joins a public channel. To a private one the bot must have been invited.
func (s *Service) Join(ctx context.Context, name string) (chat.Channel, error) {
	id, err := s.findChannel(ctx, strings.TrimSpace(name))
	if err != nil {
		return chat.Channel{}, err
	}
	if strings.HasPrefix(id, "D") {
		return chat.Channel{}, errors.New("a direct message cannot be bridged; name a channel")
	}
	channel, err := s.channel(ctx, id)
	if err != nil {
		return chat.Channel{}, err
	}
	if !channel.IsMember {
		if _, err := s.read(ctx, "conversations.join", url.Values{"channel": {id}}); err != nil {
			return chat.Channel{}, err
		}
		channel.NumMembers++
	}
	self, err := s.account(ctx)
	if err != nil {
		return chat.Channel{}, err
	}
	// Slack's clock is known only to the second, in which there may be messages already.
	present := timestamp(self.now)
	messages, _, err := s.history(ctx, id, present)
	if err != nil {
		return chat.Channel{}, err
	}
	for _, m := range messages {
		present = max(present, m.Timestamp, m.LatestReply)
	}
	return chat.Channel{ID: id, Name: "#" + channel.Name, Private: channel.IsPrivate, Members: channel.NumMembers,
		Cursor:       cursor{Read: present, Paired: present}.String(),
		CannotDelete: "Slack lets no app delete a person's message, so delete it in Slack instead."}, nil
}

func (s *Service) findChannel(ctx context.Context, name string) (string, error) {
	match := channelID.FindStringSubmatch(name)
	if match != nil {
		return match[1], nil
	}
	query := url.Values{"limit": {strconv.Itoa(pageSize)}, "types": {"public_channel,private_channel"}}
	for {
		page, err := s.read(ctx, "conversations.list", query)
		if err != nil {
			return "", err
		}
		for _, c := range page.Channels {
			if strings.EqualFold(c.Name, strings.TrimPrefix(name, "#")) {
				return c.ID, nil
			}
		}
		if page.Metadata.NextCursor == "" {
			return "", refusal("channel_not_found")
		}
		query.Set("cursor", page.Metadata.NextCursor)
	}
}

// channel describes a channel that is not archived.
func (s *Service) channel(ctx context.Context, id string) (conversation, error) {
	info, err := s.read(ctx, "conversations.info", url.Values{"channel": {id}, "include_num_members": {"true"}})
	if err == nil && info.Channel.IsArchived {
		err = refusal("is_archived")
	}
	return info.Channel, err
}

func pageQuery(channelID string) url.Values {
	return url.Values{"channel": {channelID}, "limit": {strconv.Itoa(pageSize)}, "include_all_metadata": {"1"}}
}

// history returns the messages after a timestamp, newest first and without replies. A page of older ones follows, since these
// show whether they have been edited or replied to. cut says that maxHistory came before the timestamp.
func (s *Service) history(ctx context.Context, channelID, after string) (messages []*message, cut bool, err error) {
	query := pageQuery(channelID)
	older := 0
	for len(messages) < maxHistory {
		page, err := s.read(ctx, "conversations.history", query)
		if err != nil {
			return nil, false, err
		}
		for _, m := range page.Messages {
			messages = append(messages, &m)
			if m.Timestamp <= after {
				older++
			}
		}
		query.Set("cursor", page.Metadata.NextCursor)
		if page.Metadata.NextCursor == "" || older >= pageSize {
			return messages, false, nil
		}
	}
	return messages, older == 0, nil
}

// thread returns a message and its replies, or nothing if Slack says that it does not exist.
func (s *Service) thread(ctx context.Context, channelID, id string) ([]*message, error) {
	query := pageQuery(channelID)
	query.Set("ts", id)
	var messages []*message
	for {
		page, err := s.read(ctx, "conversations.replies", query)
		if hasCode(err, methodCodes...) {
			return nil, errNoThreads
		}
		if hasCode(err, "thread_not_found") {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		for _, m := range page.Messages {
			messages = append(messages, &m)
		}
		next := page.Metadata.NextCursor
		if next == "" && len(messages) == 0 {
			return nil, errNotSlack
		}
		if next == "" {
			return messages, nil
		}
		query.Set("cursor", next)
	}
}

// message returns the present form of a message, or nil if it is gone.
func (s *Service) message(ctx context.Context, channelID, id string) (*message, error) {
	messages, err := s.thread(ctx, channelID, id)
	for _, m := range messages {
		if m.Timestamp == id && m.SubType != tombstone {
			return m, nil
		}
	}
	return nil, err
}
