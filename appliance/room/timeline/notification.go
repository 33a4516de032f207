package timeline

import (
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// Notification is a message of the server about something outside the room. Nothing in its text is read as a mention or a command.
type Notification struct {
	ID       uuid.UUID // its idempotency key
	RoomID   uuid.UUID
	Topic    string    // notifications of one topic share a thread; "": a thread of its own
	Joins    string    // a topic whose thread this one shares, if the room was just notified there; may be ""
	Mention  uuid.UUID // the only agent that it addresses; uuid.Nil: none
	Headline string    // Markdown that the server wrote
	Quote    string    // anybody's words
	Link     string

	// InChannel keeps it out of its topic's thread, whose replies reach only its followers, and links to that below RoomLink.
	InChannel bool
	RoomLink  string
	IsEnd     bool // it begins no topic

	threadLink  string
	beginsTopic bool
}

// These begin the request ids of a notification, and of its repetition in a thread.
const (
	notificationPrefix = "notification:"
	repetitionPrefix   = "notification-in-thread:"
)

func (n *Notification) requestID() string { return notificationPrefix + n.ID.String() }

// IsRepetition reports whether an item only repeats a notification for an agent, in the thread where it is to answer.
func IsRepetition(it room.Item) bool {
	return it.SenderKind == room.KindPlatform && strings.HasPrefix(it.RequestID, repetitionPrefix)
}

// Notified reports whether the notification is in its room already.
func Notified(tx store.Reader, n Notification) (bool, error) {
	_, err := NotificationItem(tx, n)
	return store.Found(err)
}

// NotificationItem finds a notification in its room.
func NotificationItem(tx store.Reader, n Notification) (room.Item, error) {
	spot, err := selectSpot(tx, n.RoomID)
	if err != nil {
		return room.Item{}, err
	}
	it, _, err := item.ByRequest(tx, spot.RoomNo, room.KindPlatform, 0, n.requestID())
	return it, err
}

// TopicItem finds the first message of a topic.
func TopicItem(tx store.Reader, roomID uuid.UUID, topic string) (room.Item, error) {
	spot, err := selectSpot(tx, roomID)
	if err != nil {
		return room.Item{}, err
	}
	return selectTopic(tx, spot.RoomNo, topic)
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
	first, err := selectTopic(tx, s.spot.RoomNo, n.Topic)
	if fault.Is(err, fault.NotFound) {
		return t.beginTopic(tx, &s, n)
	}
	if err != nil {
		return err
	}
	root := rootOf(first)
	if !n.InChannel {
		return t.postNotification(tx, &s, n, root, n.requestID())
	}
	announcement := n
	announcement.Mention, announcement.Topic = uuid.Nil, ""
	announcement.threadLink = n.RoomLink + "?thread=" + root.id.String()
	err = t.postNotification(tx, &s, announcement, thread{}, n.requestID())
	if err != nil || n.Mention == uuid.Nil {
		return err
	}
	return t.postNotification(tx, &s, n, root, repetitionPrefix+n.ID.String())
}

// sameIncident is how long after a notification the first of another topic for its cause is no news. It exceeds a rule's default
// group time, for which further failures are held back.
const sameIncident = 15 * time.Minute

// beginTopic posts a topic's first notification. One that joins a thread addresses nobody, since the agent is at work there.
func (t *Timeline) beginTopic(tx *store.Tx, s *scene, n Notification) error {
	root, err := s.threadToJoin(tx, n.Joins)
	if err != nil {
		return err
	}
	if root.no != 0 {
		n.Mention = uuid.Nil
	}
	n.beginsTopic = n.Topic != "" && !n.IsEnd
	return t.postNotification(tx, s, n, root, n.requestID())
}

// threadToJoin returns the zero thread for none. An old thread is out of sight, unless a bridge shows the reply in its channel.
func (s *scene) threadToJoin(tx *store.Tx, topic string) (thread, error) {
	first, err := selectTopic(tx, s.spot.RoomNo, topic)
	if err != nil {
		return thread{}, store.NoRowIsZero(err)
	}
	since := tx.Now().Add(-sameIncident)
	joins := first.At.After(since)
	if !joins && s.cast.Room.Bridged() {
		joins, err = hasNotificationSince(tx, first.No, since)
	}
	if !joins {
		return thread{}, err
	}
	return rootOf(first), nil
}

// Prominence is how a bridge shows a message in a thread.
type Prominence struct {
	Quiet     bool // it notifies no phone
	InChannel bool // it is shown outside its thread too
}

// ProminenceOf spares people a notification that only adds to one that they have just got, or to a proposal that waits for them.
// An agent's answer to such a notification is as quiet.
func ProminenceOf(tx store.Reader, it room.Item) (p Prominence, err error) {
	if it.SenderKind == room.KindAgent && it.ThreadNo != 0 {
		question, err := selectAnswered(tx, it)
		if err == nil && question.IsNotice() {
			p.Quiet, err = followsOpenCard(tx, question)
		}
		return p, store.NoRowIsZero(err)
	}
	if it.SenderKind != room.KindPlatform || it.ThreadNo == 0 || !strings.HasPrefix(it.RequestID, notificationPrefix) {
		return p, nil
	}
	root, err := item.ByID(tx, it.ThreadID)
	if err != nil {
		return p, err
	}
	hasJoined, err := beginsTopic(tx, it.No)
	if err != nil || hasJoined {
		return Prominence{Quiet: true, InChannel: it.At.Sub(root.At) >= sameIncident}, err
	}
	p.Quiet, err = followsOpenCard(tx, it)
	return p, err
}

func (t *Timeline) postNotification(tx *store.Tx, s *scene, n Notification, root thread, requestID string) error {
	var audience feed.Audience
	agent, replies := s.mentioned(n.Mention)
	if agent != nil && len(agent.Verbs) > 0 {
		agent, replies = nil, []reply{{body: usageUnlessVerb(agent, room.Directive{})}}
	}
	if agent != nil {
		n.Headline, audience.Flagged = "@"+agent.Name+" "+n.Headline, map[int64]bool{agent.No: true}
	}
	sum := sha256.Sum256(n.ID[:])
	it, err := t.append(tx, s.cast, &s.spot, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: n.body(t.o.MaxBody),
		ThreadNo: root.no, ThreadID: root.id, RequestID: requestID, Digest: sum[:]}, audience)
	if err != nil {
		return err
	}
	if n.beginsTopic {
		if err := insertTopic(tx, it, n.Topic); err != nil {
			return err
		}
	}
	if agent != nil && agent.Mode != room.ModeClient {
		if _, err := t.create(tx, s.newOrder(agent.No, &request{chain: chain{sender: room.Platform()}}, verdict{}), it); err != nil {
			return err
		}
	}
	_, err = t.answer(tx, s, rootOf(it), replies)
	return err
}

// MarkTopic puts a mark before a topic's first message, if it has one. It addresses nobody. The caller checks permissions.
func (t *Timeline) MarkTopic(tx *store.Tx, roomID uuid.UUID, topic, mark string) error {
	it, err := TopicItem(tx, roomID, topic)
	if err != nil || strings.HasPrefix(it.Body, mark) {
		return store.NoRowIsZero(err)
	}
	return t.rewrite(tx, it, mark+it.Body)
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
	links := "[Open in the console](" + n.Link + ")"
	if n.threadLink != "" {
		links += " · [Thread](" + n.threadLink + ")"
	}
	if quote == "" {
		return n.Headline + "\n\n" + links
	}
	for {
		body := n.Headline + "\n\n" + codeBlock(quote+ellipsis) + "\n\n" + links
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
