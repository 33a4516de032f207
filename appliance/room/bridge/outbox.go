package bridge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

type action string

const (
	actionSend   action = "send"
	actionEdit   action = "edit"
	actionDelete action = "delete"
	actionAdvise action = "advise"
	actionStatus action = "status"
)

// entry is a row of the outbox. Its item is read only when it is sent.
type entry struct {
	no             int64
	key            uuid.UUID
	action         action
	itemNo         int64
	itemID         uuid.NullUUID
	orderID        uuid.UUID // of a status
	part           int       // 0: the text; else the number of a file
	advice, rootID string
	firstAttempt   time.Time
	rejection      string
	createdAt      time.Time
	repeatable     bool // its item may be posted again after a restore
}

func (s *Service) enqueue(tx *store.Tx, p Pair, e entry) error {
	e.key = cmp.Or(e.key, uuid.New())
	s.wake(tx, outboxKey{p.no})
	return insertEntry(tx, p.no, e)
}

// staysInside reports whether an item is of a kind that no channel gets. A card's outcome goes out although the card shows it,
// because an edit notifies nobody.
func staysInside(it room.Item) bool {
	return it.Kind == room.ItemJoin || timeline.IsRepetition(it) || item.IsCardNotice(it) && !timeline.IsCardOutcome(it)
}

// Appending queues a new item for its room's channel. It is a hook of the timeline.
func (s *Service) Appending(tx *store.Tx, r *room.Room, it room.Item) error {
	if !r.Bridged() || staysInside(it) {
		return nil
	}
	p, err := selectPairOfRoom(tx, r.No)
	if err != nil {
		return err
	}
	copies, err := selectCopies(tx, p, it.No)
	if err != nil || len(copies) > 0 { // it came from there
		return err
	}
	files, err := it.Files()
	for part := 0; part <= len(files) && err == nil; part++ {
		if part == 0 && strings.TrimSpace(it.Body) == "" {
			continue
		}
		// A request that is repeated after a restore makes another item, but gets the same key.
		key := uuid.NewSHA1(r.ID, fmt.Appendf(nil, "%s %d %s", it.SenderID, part, cmp.Or(it.RequestID, it.ID.String())))
		err = s.enqueue(tx, p, entry{key: key, action: actionSend, itemNo: it.No, part: part, repeatable: it.RequestID != ""})
	}
	return err
}

// Revising queues an edit or a deletion. It is a hook of the timeline.
func (s *Service) Revising(tx *store.Tx, it room.Item) error {
	if err := s.warnOfFormerChannels(tx, it); err != nil {
		return err
	}
	p, err := selectPairOfRoom(tx, it.RoomNo)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	next, obsolete := actionEdit, actionEdit
	if it.Deleted() {
		next, obsolete = actionDelete, ""
	}
	if err := deleteUnsent(tx, it.No, obsolete); err != nil {
		return err
	}
	entries, err := selectEntries(tx, it.No)
	if err != nil {
		return err
	}
	copies, err := selectCopies(tx, p, it.No)
	if err != nil {
		return err
	}
	textWaits := slices.ContainsFunc(entries, func(e entry) bool { return e.part == 0 && e.firstAttempt.IsZero() })
	if textWaits || len(entries)+len(copies) == 0 {
		return nil
	}
	return s.enqueue(tx, p, entry{action: next, itemNo: it.No})
}
