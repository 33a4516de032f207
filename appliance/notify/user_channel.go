package notify

import (
	"context"

	"signalbox/appliance/access"
	"signalbox/store"
)

// UserChannel returns a user's own channel and its newest message; either may be nil.
func (s *Service) UserChannel(ctx context.Context, personNo int64) (channel *Channel, last *Notification, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		c, err := selectUserChannel(tx, personNo)
		if found, err := store.Found(err); !found {
			return err
		}
		channel = &c
		last, err = newestNotification(tx, c.No)
		return err
	})
	return channel, last, err
}

// SetUserChannel creates or replaces a user's own channel. Messages that wait go to the new destination.
func (s *Service) SetUserChannel(ctx context.Context, who access.Principal, personNo int64, kind Kind, settings Settings) (Made, error) {
	id, err := newID()
	if err != nil {
		return Made{}, err
	}
	m := Made{Channel: Channel{ID: id, PersonNo: personNo, Name: "mentions", Kind: kind, SettingsBy: who.ID}}
	if err := s.settle(ctx, who, &m, settings); err != nil {
		return Made{}, err
	}
	err = s.st.Update(ctx, "set mention channel", func(tx *store.Tx) (err error) {
		if m.Channel, err = putUserChannel(tx, m.Channel); err != nil {
			return err
		}
		if err := resumeChannel(tx, m.Channel.No, true); err != nil {
			return err
		}
		tx.Hint(s.wakeDue)
		return s.record(tx, who, "mention_channel.set", 0, "notification_channel", id, map[string]any{"kind": kind, "target": m.Channel.Target})
	})
	return m, err
}

// DeleteUserChannel removes a user's own channel with its messages, if there is one.
func (s *Service) DeleteUserChannel(ctx context.Context, who access.Principal, personNo int64) error {
	return s.st.Update(ctx, "delete mention channel", func(tx *store.Tx) error {
		c, err := selectUserChannel(tx, personNo)
		if found, err := store.Found(err); !found {
			return err
		}
		if err := deleteChannel(tx, c.No); err != nil {
			return err
		}
		return s.record(tx, who, "mention_channel.deleted", 0, "notification_channel", c.ID, map[string]any{"target": c.Target})
	})
}

// TestUserChannel is SendTest for a user's own channel.
func (s *Service) TestUserChannel(ctx context.Context, who access.Principal, personNo int64) (Notification, error) {
	var c Channel
	if err := s.st.View(ctx, func(tx store.Reader) (err error) {
		c, err = selectUserChannel(tx, personNo)
		return unknown(err, "channel")
	}); err != nil {
		return Notification{}, err
	}
	id, err := newID()
	if err != nil {
		return Notification{}, err
	}
	return s.sendTest(ctx, who, c, id, body{Subject: "Test of your mention notifications", URL: s.link("/mentions")})
}
