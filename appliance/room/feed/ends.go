package feed

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// run is consecutive numbers of an agent that stand for consecutive items of one room, of one kind and with one flag.
type run struct {
	first, last      int64 // 0: there is none
	roomNo, position int64 // of the first item
	kind             room.EventKind
	flag             bool
	open             bool // its row has no last number: it reaches to the end of the room's log
}

// end is where an agent's numbering stands.
type end struct {
	head int64 // last number issued
	run        // the newest that is stored
}

// takes reports whether the agent's next event, of this item, can be one more of its newest run.
func (e *end) takes(it *room.Item, kind room.EventKind, flag bool) bool {
	return e.roomNo == it.RoomNo && e.last == e.head && it.Position == e.position+e.last-e.first+1 &&
		e.kind == kind && e.flag == flag && kind != room.EventCommand
}

// maxEnds bounds how many agents' ends are kept.
const maxEnds = 1 << 17

// ends spares a query for each receiver of an item. Queueing moves them, and whatever removes events forgets the agent's. It is
// touched by the writer's goroutine alone.
//
// An end is moved before its transaction is through, for the next one of the same commit goes on from it. Whether that came
// about is seen at the next use, by the item it was moved for: an item's id is random and is gone with its transaction.
// Transactions follow one another, so when the last item is there, so is everything before.
type ends struct {
	known  map[int64]*end // by agent
	itemNo int64
	itemID uuid.UUID // uuid.Nil: it is committed
}

// begin comes before ends are moved for an item. It forgets them all when the transaction that last moved some has failed.
func (s *ends) begin(tx *store.Tx, it *room.Item) error {
	good := s.known != nil && len(s.known) <= maxEnds
	if good && s.itemID != uuid.Nil {
		var err error
		if good, err = itemIs(tx, s.itemNo, s.itemID); err != nil {
			return err
		}
	}
	if !good {
		s.known = map[int64]*end{}
	}
	id := it.ID
	s.itemNo, s.itemID = it.No, id
	tx.AfterCommit(func() {
		if s.itemID == id {
			s.itemID = uuid.Nil
		}
	})
	return nil
}

// before is the agent's end before the item.
func (s *ends) before(tx store.Reader, agentNo int64, it *room.Item) (*end, error) {
	if e := s.known[agentNo]; e != nil {
		return e, nil
	}
	e, err := selectEnd(tx, agentNo, it)
	if err == nil {
		s.known[agentNo] = e
	}
	return e, err
}

func (s *ends) forget(agentNo int64) { delete(s.known, agentNo) }
