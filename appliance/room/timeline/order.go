package timeline

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// order is a row of room_orders, with what the rules need of its agent, room and item. It is stored with the message that makes it,
// and ends in the transaction of its reply or notice, so no crash loses or doubles an outcome.
type order struct {
	room.Order
	parentNo  int64
	runNo     int64     // the order whose run it shares; its own number if none
	writtenAt time.Time // of a bridged message or its last edit; zero: it was written here
	stoppedAt time.Time // the stop also covers what a bridge delivers later and was written before this; zero: nothing
	askedAt   time.Time
	sentBy    room.ActorKind // of its item

	host       string  // the connection of the MCP host that holds it; "": none
	sequence   int64   // of the event by which that got it
	isReturned bool    // the response with that event was written
	alsoFor    []int64 // of a new order: the numbers of chain.others

	isHandOff         bool
	isContinued       bool // by a new order, whose notice says so
	requesterDisabled bool
	restored          bool // it is from before a restore, so it may have run since
	archived, direct  bool
}

func (o *order) thread() thread { return thread{o.ThreadNo, o.ThreadID} }

// isLater reports whether the order came after its message, by an edit or as a repetition.
func (o *order) isLater() bool { return o.ItemNo != o.MessageNo }

// create stores a new order, which the item delivers. Unless it names another message, that is its text too.
func (t *Timeline) create(tx *store.Tx, o order, it room.Item) (order, error) {
	o.ID, o.RoomNo, o.ItemNo, o.ThreadNo = uuid.New(), it.RoomNo, it.No, rootOf(it).no
	if o.MessageNo == 0 {
		o.MessageNo = it.No
	}
	no, err := insertOrder(tx, &o)
	if err != nil {
		return o, err
	}
	if o, err = selectOrderByNo(tx, no); err != nil {
		return o, err
	}
	if !o.isLater() { // readers get it with its message
		return o, t.o.OrderChanged(tx, o.Order)
	}
	return o, t.announce(tx, &o)
}

// save stores a change of an order, which those that share its run follow.
func (t *Timeline) save(tx *store.Tx, o *order) error {
	if err := updateOrder(tx, o); err != nil {
		return err
	}
	changed, err := selectOrdersOfRun(tx, o.No)
	for i := 0; i < len(changed) && err == nil; i++ {
		err = t.announce(tx, &changed[i])
	}
	return err
}

// saveMoved is save for an order that leaves or enters its agent's queue, which changes the places behind it.
func (t *Timeline) saveMoved(tx *store.Tx, o *order) error {
	if err := t.save(tx, o); err != nil {
		return err
	}
	first, err := selectQueueHead(tx, o.AgentNo, room.MaxShownPlace+1)
	for i := 0; i < len(first) && err == nil; i++ {
		if first[i].No > o.No {
			err = t.announce(tx, &first[i])
		}
	}
	return err
}

// announce has open pages and bridges show an order's status line again.
func (t *Timeline) announce(tx *store.Tx, o *order) error {
	if err := t.Refresh(tx, o.MessageNo); err != nil {
		return err
	}
	return t.o.OrderChanged(tx, o.Order)
}

// finish gives an open order its final state.
func (t *Timeline) finish(tx *store.Tx, o *order, state room.OrderState, reason room.OrderReason) error {
	if !o.Open() {
		return fault.New(fault.Internal, "order %s is %s, and cannot become %s", o.ID, o.State, state)
	}
	wasQueued := o.State == room.OrderQueued
	if err := t.continueIfAsking(tx, o, state, reason); err != nil {
		return err
	}
	o.State, o.Reason, o.EndedAt, o.Hold, o.Unreachable = state, reason, tx.Now(), room.HoldNone, false
	if reason != room.ReasonStopped { // it may name whoever had paused the order
		o.StoppedBy = ""
	}
	if state == room.OrderDone {
		o.Progress = ""
	}
	if !wasQueued {
		return t.save(tx, o)
	}
	if err := t.takeBackEvent(tx, o); err != nil {
		return err
	}
	return t.saveMoved(tx, o)
}

// end is finish with a notice in the order's thread, because a status line that changes notifies nobody.
func (t *Timeline) end(tx *store.Tx, o *order, state room.OrderState, reason room.OrderReason) error {
	if o.restored && o.State == room.OrderQueued {
		reason = room.ReasonRestored
	}
	if err := t.finish(tx, o, state, reason); err != nil || o.isContinued {
		return err
	}
	return t.postInThread(tx, o.RoomNo, o.thread(), o.Sentence())
}

// takeBackEvent keeps the event of an order that has ended from setting any client of the agent to work.
func (t *Timeline) takeBackEvent(tx *store.Tx, o *order) error {
	m, err := selectMentionAt(tx, o.AgentNo, o.RoomNo, o.ItemNo)
	switch {
	case err != nil:
		return store.NoRowIsZero(err)
	case m.delivered || t.presence.Delivered(m.agentNo, m.sequence):
		o.MayContinue = o.State == room.OrderCancelled && !o.Mode.HasRunner()
		return closeDelivered(tx, m)
	}
	o.MayContinue = o.State == room.OrderCancelled && o.Mode == room.ModeClient && t.isInDoubt(m)
	return t.feed.Withdraw(tx, m.agentNo, m.sequence)
}
