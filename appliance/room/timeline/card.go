package timeline

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// PostCard posts a message of the server where the actor could post one. It has the form of a notification, and addresses nobody.
// n.Link is the room's page.
func (t *Timeline) PostCard(tx *store.Tx, by room.Actor, threadID string, n Notification) (room.Item, error) {
	s, err := t.enter(tx, Draft{Actor: by, RoomID: n.RoomID, ThreadID: threadID})
	if err != nil {
		return room.Item{}, err
	}
	n.Link += Anchor(s.root.id, s.spot.Position+1)
	return t.Append(tx, s.cast, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: n.body(t.o.MaxBody), ThreadNo: s.root.no,
		ThreadID: s.root.id}, feed.Audience{})
}

// Anchor follows the URL of a room's page to lead to one message.
func Anchor(threadID uuid.UUID, position int64) string {
	if threadID == uuid.Nil {
		return fmt.Sprintf("#%d", position)
	}
	return fmt.Sprintf("?thread=%s#%d", threadID, position)
}

// ReviseCard replaces the text of a card, unless it is deleted.
func (t *Timeline) ReviseCard(tx *store.Tx, id uuid.UUID, n Notification) error {
	it, err := item.ByID(tx, id)
	if err != nil || it.Deleted() {
		return store.NoRowIsZero(err)
	}
	n.Link += Anchor(it.ThreadID, it.Position)
	return t.rewrite(tx, it, n.body(t.o.MaxBody))
}

// RetitleCard replaces the first line of a card, unless it is deleted.
func (t *Timeline) RetitleCard(tx *store.Tx, id uuid.UUID, headline string) error {
	it, err := item.ByID(tx, id)
	if err != nil || it.Deleted() {
		return store.NoRowIsZero(err)
	}
	_, rest, _ := strings.Cut(it.Body, "\n")
	return t.rewrite(tx, it, headline+"\n"+rest)
}

// rewrite edits a message of the server. The old text is no secret, so it is not erased from the disk.
func (t *Timeline) rewrite(tx *store.Tx, it room.Item, body string) error {
	it.Body, it.EditedAt = body, tx.Now()
	if err := t.update(tx, it); err != nil {
		return err
	}
	tx.Hint(func() { t.hub.Wake(RoomKey{it.RoomNo}) })
	return t.feed.Revised(tx, it)
}

const cardOutcomePrefix = item.CardNoticePrefix + "outcome:"

func outcomePrefixOf(card uuid.UUID) string { return cardOutcomePrefix + card.String() + ":" }

// deleteOutcome deletes a card's last notice, which repeats its tasks' arguments and which the console does not show.
func (t *Timeline) deleteOutcome(tx *store.Tx, card room.Item) error {
	id, err := selectOutcomeID(tx, card)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	notice, err := item.ByID(tx, id)
	if err == nil {
		_, err = t.Delete(tx, notice)
	}
	return err
}

// IsCardOutcome reports whether an item is the last notice of a card.
func IsCardOutcome(it room.Item) bool {
	return it.Automatic && strings.HasPrefix(it.RequestID, cardOutcomePrefix)
}

// PostCardNotice reports a change in a card's thread, for agents and streams, which have no event for a revision. It does nothing
// if the card is deleted or the room is archived.
func (t *Timeline) PostCardNotice(tx *store.Tx, id uuid.UUID, text string, isOutcome bool) error {
	it, err := item.ByID(tx, id)
	if err != nil || it.Deleted() {
		return store.NoRowIsZero(err)
	}
	cast, err := t.Cast(tx, it.RoomNo)
	if err != nil || cast.Room.ArchivedAt != nil {
		return store.NoRowIsZero(err)
	}
	requestID := item.CardNoticePrefix + uuid.NewString()
	if isOutcome {
		requestID = outcomePrefixOf(id) + uuid.NewSHA1(id, []byte(text)).String() // the same if a restore repeats it
	}
	root := rootOf(it)
	_, err = t.Append(tx, cast, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: text, Automatic: true, ThreadNo: root.no,
		ThreadID: root.id, RequestID: requestID, Digest: make([]byte, sha256.Size)}, feed.Audience{})
	return err
}
