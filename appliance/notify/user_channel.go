package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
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
	id := uuid.New()
	m := Made{Channel: Channel{ID: id, PersonNo: personNo, Name: "mentions", Kind: kind, SettingsBy: who.ID}}
	if err := s.settle(ctx, who, &m, settings); err != nil {
		return Made{}, err
	}
	err := s.st.Update(ctx, "set mention channel", func(tx *store.Tx) (err error) {
		if m.Channel, err = putUserChannel(tx, m.Channel); err != nil {
			return err
		}
		if err := s.resume(tx, m.Channel.No); err != nil {
			return err
		}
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
	c, err := store.Get(ctx, s.st, func(tx store.Reader) (Channel, error) { return selectUserChannel(tx, personNo) })
	if err != nil {
		return Notification{}, fault.Named(err, "notification channel")
	}
	b := newBody(Test, bodyRef{}, "Test of your mention notifications", s.opts.Clock.Now())
	b.URL = s.link("/mentions")
	return s.sendTest(ctx, who, c, b)
}

// readGrace is how long a user has to read a message in the room before their channel gets it.
const readGrace = 15 * time.Second

// seriesQuiet is how long after the notification of a proposal the others of its series send none.
const seriesQuiet = 6 * time.Hour

// RoomMessage is a message that concerns a user. It has no text: what has left the server cannot be deleted with the message.
type RoomMessage struct {
	Reason               Trigger
	ID, RoomID, ThreadID uuid.UUID
	Anchor               string // follows the URL of the room's page
	Room, Sender         string
	Summary              string    // of a proposal or its outcome, in the server's own words; "" for a question
	Series               uuid.UUID // the same for the proposals that wait together for one cause
}

func (m *RoomMessage) subject() string {
	sender, room := cut(m.Sender, maxName), cut(m.Room, maxName)
	switch m.Reason {
	case DirectMessage:
		return sender + " sent you a direct message"
	case Answered:
		return sender + " replied to you in " + room
	case Proposed:
		if m.Summary == "" {
			return "Approval needed in " + room + ": " + sender + " asks a question"
		}
		return "Approval needed in " + room + ": " + sender + " proposes to " + m.Summary
	case ProposalOutcome:
		return "Result of your approval in " + room + ": " + m.Summary
	}
	return sender + " mentioned you in " + room
}

// onlyIfUnread leaves out outcomes, because a read mark does not show that the user has seen a card change.
func (t Trigger) onlyIfUnread() bool { return t == DirectMessage || t == Answered || t == Proposed }

// NotifyUser queues a notification if the user has a channel, in the transaction of its cause.
func (s *Service) NotifyUser(tx *store.Tx, personID uuid.UUID, m RoomMessage) error {
	channelNo, err := selectChannelNoOf(tx, personID)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	b := newBody(m.Reason, bodyRef{}, m.subject(), tx.Now())
	b.Name, b.URL = m.Room, s.link("/rooms/"+m.RoomID.String()+m.Anchor)
	b.Data = map[string]string{"room_id": m.RoomID.String(), "message_id": m.ID.String(), "sender": m.Sender}
	dueAt := tx.Now()
	if m.Reason.onlyIfUnread() {
		dueAt = dueAt.Add(readGrace)
	}
	if m.ThreadID != uuid.Nil {
		b.Data["thread_id"] = m.ThreadID.String()
	}
	if m.Reason == Proposed {
		b.Data["series_id"] = m.Series.String()
		// Otherwise each replacement would put the notification off.
		due, err := seriesDue(tx, channelNo, m.Series.String())
		if err != nil {
			return err
		}
		dueAt = clock.Earlier(dueAt, cmp.Or(due, dueAt))
	}
	b.Text = b.Subject + "\n"
	if b.URL != nil {
		b.Text += *b.URL + "\n"
	}
	n, err := b.notification(0)
	if err != nil {
		return err
	}
	n.NextAttemptAt = &dueAt
	return s.addToOutbox(tx, &n, 0, channelNo)
}

// isObsolete reports whether a user no longer needs a notification that has come due.
func (out *Outgoing) isObsolete(tx store.Reader) (bool, error) {
	var b body
	if out.Channel.PersonNo == 0 || json.Unmarshal(out.Body, &b) != nil || !Trigger(b.Type).onlyIfUnread() {
		return false, nil
	}
	waits, err := messageAwaits(tx, b.Data["message_id"], out.Channel.PersonNo)
	if err != nil || !waits {
		return !waits, err
	}
	if Trigger(b.Type) == Proposed {
		return seriesNotified(tx, out.Channel.No, b.Data["series_id"])
	}
	return conversationNotified(tx, out, &b)
}

// mayReachUser checks before each attempt that whoever set the channel up still has access, and that its user is still in the room.
func mayReachUser(tx store.Reader, c *Channel, m Message) error {
	who, err := access.PrincipalByID(tx, c.SettingsBy)
	switch {
	case fault.Is(err, fault.Unauthenticated), fault.Is(err, fault.Forbidden):
		return &SendError{Msg: "the key or account that set up this channel is no longer valid; set the channel up again", Permanent: true}
	case err != nil:
		return err
	case who.PublicRoomsOnly(): // a mention names its room and sender
		return &SendError{Msg: "the key that set up this channel can no longer read your rooms; set the channel up again", Permanent: true}
	}
	var b body
	if err := json.Unmarshal(m.Body, &b); err != nil || Trigger(b.Type) == Test {
		return err
	}
	roomID, err := uuid.Parse(b.Data["room_id"])
	if err != nil {
		return err
	}
	if Trigger(b.Type) == ProposalOutcome { // an admin can approve without being a member
		reads, err := readsRoom(tx, who, roomID)
		if err != nil || reads {
			return err
		}
	}
	users, err := Subscribers(tx, roomID)
	if err == nil && !slices.ContainsFunc(users, func(u Subscriber) bool { return u.PersonNo == c.PersonNo }) {
		return &SendError{Msg: "you are no longer in the room", Permanent: true}
	}
	return err
}
