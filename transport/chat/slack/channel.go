package slack

import (
	"context"
	"errors"
	"regexp"
	"strings"

	api "github.com/slack-go/slack"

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
		if _, _, _, err := s.api.JoinConversationContext(ctx, id); err != nil {
			return chat.Channel{}, explain(err)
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
		Cursor: cursor{Read: present, Paired: present}.String()}, nil
}

func (s *Service) findChannel(ctx context.Context, name string) (string, error) {
	match := channelID.FindStringSubmatch(name)
	if match != nil {
		return match[1], nil
	}
	query := api.GetConversationsParameters{Limit: pageSize, Types: []string{"public_channel", "private_channel"}}
	for {
		var next string
		channels, err := patiently(ctx, func() (page []api.Channel, err error) {
			page, next, err = s.api.GetConversationsContext(ctx, &query)
			return page, err
		})
		if err != nil {
			return "", err
		}
		for _, c := range channels {
			if strings.EqualFold(c.Name, strings.TrimPrefix(name, "#")) {
				return c.ID, nil
			}
		}
		if next == "" {
			return "", refusal("channel_not_found")
		}
		query.Cursor = next
	}
}

// channel describes a channel that is not archived.
func (s *Service) channel(ctx context.Context, id string) (*api.Channel, error) {
	channel, err := patiently(ctx, func() (*api.Channel, error) {
		return s.api.GetConversationInfoContext(ctx, &api.GetConversationInfoInput{ChannelID: id, IncludeNumMembers: true})
	})
	if err == nil && channel.IsArchived {
		return nil, refusal("is_archived")
	}
	return channel, err
}

// history returns the messages after a timestamp, newest first and without replies. A page of older ones follows, since these
// show whether they have been edited or replied to. cut says that maxHistory came before the timestamp.
func (s *Service) history(ctx context.Context, channelID, after string) (messages []*api.Msg, cut bool, err error) {
	query := api.GetConversationHistoryParameters{ChannelID: channelID, Limit: pageSize, IncludeAllMetadata: true}
	older := 0
	for len(messages) < maxHistory {
		page, err := patiently(ctx, func() (*api.GetConversationHistoryResponse, error) {
			return s.api.GetConversationHistoryContext(ctx, &query)
		})
		if err != nil {
			return nil, false, err
		}
		if !page.Ok {
			return nil, false, errNotSlack
		}
		for i, m := range page.Messages {
			messages = append(messages, &page.Messages[i].Msg)
			if m.Timestamp <= after {
				older++
			}
		}
		query.Cursor = page.ResponseMetaData.NextCursor
		if query.Cursor == "" || older >= pageSize {
			return messages, false, nil
		}
	}
	return messages, older == 0, nil
}

// thread returns a message and its replies, or nothing if Slack says that it does not exist.
func (s *Service) thread(ctx context.Context, channelID, id string) ([]*api.Msg, error) {
	query := api.GetConversationRepliesParameters{ChannelID: channelID, Timestamp: id, Limit: pageSize, IncludeAllMetadata: true}
	var messages []*api.Msg
	for {
		var next string
		page, err := patiently(ctx, func() (page []api.Message, err error) {
			page, _, next, err = s.api.GetConversationRepliesContext(ctx, &query)
			return page, err
		})
		if hasCode(err, methodCodes...) {
			return nil, errNoThreads
		}
		if hasCode(err, "thread_not_found") {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		for i := range page {
			messages = append(messages, &page[i].Msg)
		}
		if next == "" && len(messages) == 0 {
			return nil, errNotSlack
		}
		if next == "" {
			return messages, nil
		}
		query.Cursor = next
	}
}

// message returns the present form of a message, or nil if it is gone.
func (s *Service) message(ctx context.Context, channelID, id string) (*api.Msg, error) {
	messages, err := s.thread(ctx, channelID, id)
	for _, m := range messages {
		if m.Timestamp == id && m.SubType != tombstone {
			return m, nil
		}
	}
	return nil, err
}
