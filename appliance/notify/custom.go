package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// maxText is the longest text of a custom message, in characters.
const maxText = 10000

// tried is woken when an attempt of the channel with this id was recorded.
type tried uuid.UUID

// checkCustom returns the subject, which is the text's first line unless one is given.
func checkCustom(subject, text string) (string, error) {
	switch {
	case oneLine(text) == "" || utf8.RuneCountInString(text) > maxText:
		return "", fault.Field("text", "must have 1..%d characters, not all of them blank", maxText)
	case !utf8.ValidString(text) || strings.ContainsRune(text, 0):
		return "", fault.Field("text", "must be UTF-8 without NUL")
	case utf8.RuneCountInString(subject) > maxTitle || oneLine(subject) != strings.TrimSpace(subject):
		return "", fault.Field("subject", "must be one line of at most %d characters", maxTitle)
	}
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return cmp.Or(oneLine(subject), cut(oneLine(first), maxTitle)), nil
}

// Send puts a message in the caller's own words into the outbox of a channel. Invalid for a bad field; Conflict when the
// channel is off or full, or the project is archived.
func (s *Service) Send(ctx context.Context, who access.Principal, p access.Project, channel uuid.UUID, subject, text string) (n Notification, err error) {
	title, err := checkCustom(subject, text)
	if err != nil {
		return n, err
	}
	b := projectBody(Custom, p, title, s.opts.Clock.Now())
	b.Text, b.Detail, b.URL = text, text, s.link(deliveryPage(p.Slug, b.ID))
	if oneLine(subject) != "" { // chats show the text alone
		b.Text = title + "\n\n" + text
	}
	err = s.st.Update(ctx, "send notification", func(tx *store.Tx) error {
		c, err := selectChannel(tx, p.No, channel)
		if err != nil {
			return fault.Named(err, "notification channel")
		}
		if err := s.maySend(tx, who, &c, Custom); err != nil {
			return err
		}
		if n, err = s.queue(tx, &p, channel, b); err != nil {
			return err
		}
		return s.record(tx, who, "notification.queued", p.No, "notification", n.ID, map[string]any{"channel": n.ChannelName})
	})
	return n, err
}

// queue stores a message that no notification rule has composed.
func (s *Service) queue(tx *store.Tx, p *access.Project, channel uuid.UUID, b *body) (n Notification, err error) {
	c, err := channelWithRoom(tx, p, channel)
	if err != nil {
		return n, err
	}
	if n, err = b.notification(p.No); err != nil {
		return n, err
	}
	n.ChannelID, n.ChannelName = c.ID, c.Name
	err = s.addToOutbox(tx, &n, 0, c.No)
	return n, err
}

// channelWithRoom finds a channel that would send one more message.
func channelWithRoom(tx *store.Tx, p *access.Project, id uuid.UUID) (Channel, error) {
	c, err := selectChannel(tx, p.No, id)
	switch {
	case err != nil:
		return c, fault.Named(err, "notification channel")
	case !p.IsActive:
		return c, fault.New(fault.Conflict, "project %s is archived", p.Slug)
	case !c.IsEnabled:
		return c, fault.New(fault.Conflict, "channel %s is disabled", c.Name)
	}
	waiting, err := pendingOf(tx, c.No)
	if err == nil && waiting >= maxPending {
		err = fault.New(fault.Conflict, "%d messages wait for channel %s already", waiting, c.Name)
	}
	return c, err
}

// Await returns the message as soon as it is delivered or dead, or as it is when the time is over.
func (s *Service) Await(ctx context.Context, n Notification, most time.Duration) (Notification, error) {
	attempts, changes := s.hub.Watch(tried(n.ChannelID)), s.hub.Watch(Due{}) // turning a channel off ends its messages too
	defer attempts.Stop()
	defer changes.Stop()
	timer := s.opts.Clock.NewTimer(most)
	defer timer.Stop()
	for {
		now, err := s.Get(ctx, n.ProjectNo, n.ID)
		if err != nil || now.State != Pending {
			return now, err
		}
		select {
		case <-attempts.C():
		case <-changes.C():
		case <-timer.C():
			return now, nil
		case <-ctx.Done():
			return now, context.Cause(ctx)
		}
	}
}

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

// Said is what an automation rule has to say.
type Said struct {
	Project       access.Project // number, id, slug and whether it is active
	RuleID        uuid.UUID
	RuleName      string
	Title, Detail string
	FailureID     string // of the failure group that it is about; may be empty
}

// ChannelNames returns the names of a project's channels by their ids.
func (s *Service) ChannelNames(tx store.Reader, projectNo int64) (map[string]string, error) {
	channels, err := listChannels(tx, projectNo)
	names := make(map[string]string, len(channels))
	for _, c := range channels {
		names[c.ID.String()] = c.Name
	}
	return names, err
}

// Tell puts a message of an automation rule into the outbox of a channel, inside the caller's transaction. NotFound when the
// channel is gone; Conflict when it is off or full.
func (s *Service) Tell(tx *store.Tx, channel uuid.UUID, m Said) error {
	title := oneLine(cut(m.Title, maxTitle))
	b := projectBody(Automation, m.Project, title, tx.Now())
	b.Data["automation_rule_id"], b.Data["automation_rule"] = m.RuleID.String(), m.RuleName
	if m.FailureID != "" {
		b.Data["failure_id"] = m.FailureID
	}
	b.Name, b.Detail, b.URL = m.RuleName, cut(m.Detail, maxDetail), s.link(Page(Automation, m.Project.Slug, b.Data))
	b.Text = b.withData(title)
	_, err := s.queue(tx, &m.Project, channel, b)
	return err
}
