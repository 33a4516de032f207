package notify

import (
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"
)

// Mail sends one mail through the server of an e-mail channel, to one address in place of the channel's own. It passes by the
// outbox and is tried once, so the text may hold a secret. The channel must still have the settings that setBy gave it.
func (s *Service) Mail(ctx context.Context, projectNo int64, channel uuid.UUID, setBy, to, subject, text string) error {
	c, err := s.Channel(ctx, projectNo, channel)
	if err != nil {
		return err
	}
	if c.SettingsBy != setBy {
		return errors.New("the channel's settings have just been changed")
	}
	kind, err := s.Kind(c.Kind)
	if err != nil {
		return err
	}
	settings, ok := kind.open(s.box, &c)
	if !ok {
		return errors.New(unreadable)
	}
	settings["to"] = []string{to}
	if _, err := kind.Check(settings); err != nil {
		return err
	}
	if !slices.Equal(settings.List("to"), []string{to}) { // Check also takes names and lists
		return errors.New("the recipient is not a plain address")
	}
	ctx, cancel := context.WithTimeout(ctx, s.opts.SendTimeout)
	defer cancel()
	if err := kind.Send(ctx, settings, Message{ID: uuid.New(), CreatedAt: s.opts.Clock.Now(), Subject: subject, Text: text}); err != nil {
		return errors.New(describe(err))
	}
	return nil
}
