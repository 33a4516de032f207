package notify

import (
	"cmp"
	"context"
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
	id, err := newID()
	if err != nil {
		return n, err
	}
	b := body{SchemaVersion: 1, ID: id.String(), Type: string(Custom), Project: bodyRef{p.ID.String(), p.Slug}, Collected: 1,
		Subject: cut("["+p.Slug+"] "+title, maxSubject), Text: text, Detail: text, URL: s.linkToItself(p.Slug, id)}
	if oneLine(subject) != "" { // chats show the text alone
		b.Text = title + "\n\n" + text
	}
	err = s.st.Update(ctx, "send notification", func(tx *store.Tx) error {
		c, err := selectChannel(tx, p.No, channel)
		if err != nil {
			return unknown(err, "channel")
		}
		if err := s.maySend(tx, who, &c, Custom); err != nil {
			return err
		}
		now := tx.Now().UTC()
		b.Timestamp, b.FirstAt, b.LastAt = now, now, now
		if n, err = s.queue(tx, &p, channel, id, &b); err != nil {
			return err
		}
		return s.record(tx, who, "notification.queued", p.No, "notification", id, map[string]any{"channel": n.ChannelName})
	})
	return n, err
}

// queue stores a message that no notification rule has composed.
func (s *Service) queue(tx *store.Tx, p *access.Project, channel, id uuid.UUID, b *body) (n Notification, err error) {
	c, err := channelWithRoom(tx, p, channel)
	if err != nil {
		return n, err
	}
	now := b.Timestamp
	n = Notification{ID: id, ProjectNo: p.No, ChannelID: c.ID, ChannelName: c.Name, Trigger: Trigger(b.Type), Collected: 1, State: Pending,
		CreatedAt: now, NextAttemptAt: &now, ExpiresAt: now.Add(maxWait)}
	if n.Subject, n.Body, err = encodeBody(b.Subject, b); err != nil {
		return n, err
	}
	tx.Hint(s.wakeDue)
	return n, insertNotification(tx, n, 0, c.No)
}

// channelWithRoom finds a channel that would send one more message.
func channelWithRoom(tx *store.Tx, p *access.Project, id uuid.UUID) (Channel, error) {
	c, err := selectChannel(tx, p.No, id)
	switch {
	case err != nil:
		return c, unknown(err, "channel")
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
