package notify

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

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
	n := Notification{Trigger: m.Reason, Collected: 1}
	if n.ID, err = newID(); err != nil {
		return err
	}
	now := tx.Now().UTC()
	if m.Reason.onlyIfUnread() {
		n.NextAttemptAt = new(now.Add(readGrace))
	}
	subject := oneLine(cut(m.subject(), maxSubject))
	b := body{SchemaVersion: 1, ID: n.ID.String(), Type: string(m.Reason), Subject: subject, Text: subject + "\n", Name: m.Room,
		Collected: 1, Timestamp: now, FirstAt: now, LastAt: now, URL: s.link("/rooms/" + m.RoomID.String() + m.Anchor),
		Data: map[string]string{"room_id": m.RoomID.String(), "message_id": m.ID.String(), "sender": m.Sender}}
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
		if !due.IsZero() && due.Before(*n.NextAttemptAt) {
			n.NextAttemptAt = &due
		}
	}
	if b.URL != nil {
		b.Text += *b.URL + "\n"
	}
	if n.Subject, n.Body, err = encodeBody(subject, &b); err != nil {
		return err
	}
	tx.Hint(s.wakeDue)
	return addToOutbox(tx, n, 0, channelNo)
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
