package timeline

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// Notification is a message of the server about something outside the room. Nothing in its text is read as a mention or a command.
type Notification struct {
	ID       uuid.UUID // its idempotency key
	RoomID   uuid.UUID
	Topic    string    // notifications of one topic share a thread; "": a thread of its own
	Mention  uuid.UUID // the only agent that it addresses; uuid.Nil: none
	Headline string    // Markdown that the server wrote
	Quote    string    // anybody's words
	Link     string
}

func (n *Notification) requestID() string { return "notification:" + n.ID.String() }

// Notified reports whether the notification is in its room already.
func Notified(tx store.Reader, n Notification) (bool, error) {
	spot, err := selectSpot(tx, n.RoomID)
	if err == nil {
		_, _, err = selectRequest(tx, spot.RoomNo, room.KindPlatform, 0, n.requestID())
	}
	return store.Found(err)
}

// MayPost returns the cast of a room if the actor can post in it, and else the refusal that Post would give.
func (t *Timeline) MayPost(tx store.Reader, by room.Actor, roomID uuid.UUID) (*room.Cast, error) {
	s, err := t.enter(tx, Draft{Actor: by, RoomID: roomID})
	return s.cast, err
}

// Notify posts a notification that is not Notified yet, with the permissions of its owner. If the agent cannot be addressed, the
// room still gets the notification, and the reason in its thread.
func (t *Timeline) Notify(tx *store.Tx, owner room.Actor, n Notification) error {
	s, err := t.enter(tx, Draft{Actor: owner, RoomID: n.RoomID})
	if err != nil {
		return err
	}
	root, err := selectTopic(tx, s.spot.RoomNo, n.Topic)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	var audience feed.Audience
	agent, replies := s.mentioned(n.Mention)
	if agent != nil {
		n.Headline, audience.Flagged = "@"+agent.Name+" "+n.Headline, map[int64]bool{agent.No: true}
	}
	sum := sha256.Sum256(n.ID[:])
	it, err := t.append(tx, s.cast, &s.spot, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: n.body(t.maxBody),
		ThreadNo: root.no, ThreadID: root.id, RequestID: n.requestID(), Digest: sum[:]}, func(room.Item) feed.Audience { return audience })
	if err != nil {
		return err
	}
	if root.no == 0 && n.Topic != "" {
		if err := insertTopic(tx, it, n.Topic); err != nil {
			return err
		}
	}
	_, err = t.answer(tx, &s, it, replies)
	return err
}

// mentioned returns the agent if the scene's actor can address it, and else the reason.
func (s *scene) mentioned(id uuid.UUID) (*room.Agent, []reply) {
	if id == uuid.Nil {
		return nil, nil
	}
	i := slices.IndexFunc(s.cast.Members, func(m room.Member) bool { return m.Agent.ID == id })
	if i < 0 {
		return nil, []reply{{body: "The agent that this notification channel mentions is no longer in the room."}}
	}
	m := &s.cast.Members[i]
	if !m.Agent.Policy.Admits(&s.cast.Room, s.actor, &m.Agent) {
		return nil, []reply{refusal(m, s.actor)}
	}
	return &m.Agent, nil
}

// body is Markdown. The quote is cut until the whole fits in limit bytes.
func (n *Notification) body(limit int) string {
	quote, ellipsis := strings.TrimRight(n.Quote, "\n"), ""
	for {
		body := n.Headline + "\n\n" + codeBlock(quote+ellipsis) + "\n\n[Open in the console](" + n.Link + ")"
		if len(body) <= limit || quote == "" {
			return body
		}
		quote, ellipsis = truncate.Bytes(quote, len(quote)*9/10), "…"
	}
}

// codeBlock fences the text with more backticks than it has in a row, so that it cannot end the block.
func codeBlock(text string) string {
	longest := 2
	for run := range strings.FieldsFuncSeq(text, func(r rune) bool { return r != '`' }) {
		longest = max(longest, len(run))
	}
	fence := strings.Repeat("`", longest+1)
	return fence + "\n" + text + "\n" + fence
}
