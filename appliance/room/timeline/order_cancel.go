package timeline

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/store"
)

// cancellation cancels orders for one reason, and collects those that it has reached.
type cancellation struct {
	reason  room.OrderReason
	by      string
	at      time.Time // see order.stoppedAt
	reached []order
}

func stopBy(user room.Actor, at time.Time) *cancellation {
	return &cancellation{reason: room.ReasonStopped, by: user.Name, at: at}
}

// cancel cancels orders and what they have handed on. Only its runner knows what becomes of a program, so a run stays open until
// that has reported.
func (t *Timeline) cancel(tx *store.Tx, c *cancellation, orders ...order) error {
	for i := range orders {
		o, err := selectOrderByNo(tx, orders[i].runNo) // an earlier turn may have changed it
		if err != nil {
			return err
		}
		if o.Open() && !slices.ContainsFunc(c.reached, func(r order) bool { return r.No == o.No }) {
			if err := t.cancelOpen(tx, c, &o); err != nil {
				return err
			}
			c.reached = append(c.reached, o)
		}
		children, err := selectChildren(tx, o.No)
		if err == nil {
			err = t.cancel(tx, c, children...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *Timeline) cancelOpen(tx *store.Tx, c *cancellation, o *order) error {
	if o.Stopping() && c.reason != room.ReasonDeleted { // a deletion also keeps the reply out
		return nil
	}
	o.Reason, o.StoppedBy, o.stoppedAt = c.reason, c.by, c.at
	switch {
	case o.State == room.OrderRunning && o.Mode.HasRunner():
		return t.save(tx, o)
	case o.State == room.OrderRunning:
		o.MayContinue = true
	case o.restored:
		o.Reason = room.ReasonRestored
	}
	return t.finish(tx, o, room.OrderCancelled, o.Reason)
}

func (o *order) mayHaveBegun() bool { return !o.StartedAt.IsZero() || o.restored || o.MayContinue }

// notice describes all that the cancellation has reached, in one text.
func (c *cancellation) notice() string {
	var sentences, agents []string
	waiting := map[string]int{}
	for i := range c.reached {
		o := &c.reached[i]
		if o.mayHaveBegun() {
			sentences = append(sentences, o.Sentence())
			continue
		}
		if waiting[o.AgentName]++; waiting[o.AgentName] == 1 {
			agents = append(agents, o.AgentName)
		}
	}
	for _, name := range agents {
		sentences = append(sentences, fmt.Sprintf("%s will not start on %s.", name, human.Count(waiting[name], "queued order")))
	}
	return strings.Join(slices.Compact(sentences), " ")
}

// announceBegun posts the notice of a cancellation that nobody typed, if work may have begun. Its event makes the runner poll and
// stop the program.
func (t *Timeline) announceBegun(tx *store.Tx, c *cancellation) error {
	at := slices.IndexFunc(c.reached, func(o order) bool { return o.mayHaveBegun() })
	if at < 0 {
		return nil
	}
	return t.postInThread(tx, c.reached[at].RoomNo, c.reached[at].thread(), c.notice())
}

// cancelWithNotice cancels an order for a reason that its thread cannot see.
func (t *Timeline) cancelWithNotice(tx *store.Tx, o order, reason room.OrderReason) error {
	c := &cancellation{reason: reason}
	if err := t.cancel(tx, c, o); err != nil || len(c.reached) == 0 || o.Merged {
		return err
	}
	return t.postInThread(tx, o.RoomNo, o.thread(), c.reached[0].Sentence())
}

// CancelOrder cancels an order and what it has handed on, for a user who may read the room. Doing it again changes nothing.
func (t *Timeline) CancelOrder(ctx context.Context, by room.Actor, roomNo int64, id uuid.UUID) error {
	return t.store.Update(ctx, "room_order_cancel", func(tx *store.Tx) error {
		_, err := t.cancelOrder(tx, by, roomNo, id, tx.Now())
		return err
	})
}

// CancelOrderIn is CancelOrder for a bridge, whose channel has the later messages in order. It reports whether anything was open.
func (t *Timeline) CancelOrderIn(tx *store.Tx, by room.Actor, roomNo int64, id uuid.UUID) (bool, error) {
	return t.cancelOrder(tx, by, roomNo, id, time.Time{})
}

func (t *Timeline) cancelOrder(tx *store.Tx, by room.Actor, roomNo int64, id uuid.UUID, at time.Time) (bool, error) {
	o, cast, err := t.orderIn(tx, roomNo, id)
	if err != nil {
		return false, err
	}
	return t.cancelFor(tx, cast, by, []order{o}, at)
}

// CancelOrdersOf is CancelOrderIn for those orders of a message that the user may cancel.
func (t *Timeline) CancelOrdersOf(tx *store.Tx, by room.Actor, messageNo int64) (bool, error) {
	orders, err := selectOrdersOf(tx, messageNo)
	if err != nil || len(orders) == 0 {
		return false, err
	}
	cast, err := t.Cast(tx, orders[0].RoomNo)
	if err != nil {
		return false, err
	}
	return t.cancelFor(tx, cast, by, orders, time.Time{})
}

// CancelOrdersIn is CancelOrdersOf for all that is open in a thread.
func (t *Timeline) CancelOrdersIn(tx *store.Tx, cast *room.Cast, by room.Actor, threadNo int64) (bool, error) {
	orders, err := selectStoppable(tx, cast.Room.No, 0, threadNo)
	if err != nil || len(orders) == 0 {
		return false, err
	}
	return t.cancelFor(tx, cast, by, orders, time.Time{})
}

// cancelFor also cancels the replies that wait behind a running conversation, which would carry on with its work at once.
func (t *Timeline) cancelFor(tx *store.Tx, cast *room.Cast, by room.Actor, orders []order, at time.Time) (bool, error) {
	name := orders[0].AgentName
	for _, o := range slices.Clone(orders) {
		if o.State == room.OrderRunning && !o.Stopping() && o.Mode != room.ModeScript && mayCancel(cast, by, &o.Order) {
			behind, err := selectOpenOrders(tx, o.RoomNo, o.AgentNo, o.conversationNo())
			if err != nil {
				return false, err
			}
			orders = append(orders, behind...)
		}
	}
	orders = slices.DeleteFunc(orders, func(o order) bool { return !mayCancel(cast, by, &o.Order) })
	if len(orders) == 0 {
		return false, fault.New(fault.Forbidden, "only its requester, users who may address %s, its owner and admins can cancel this order", name)
	}
	isRepeat := !slices.ContainsFunc(orders, func(o order) bool { return !o.Stopping() })
	c := stopBy(by, at)
	if err := t.cancel(tx, c, orders...); err != nil || isRepeat {
		return isRepeat, err
	}
	return len(c.reached) > 0, t.announceBegun(tx, c)
}

// cancelDeleted cancels the orders of a deleted item.
func (t *Timeline) cancelDeleted(tx *store.Tx, it room.Item) error {
	orders, err := selectOrdersOf(tx, it.No)
	for i := 0; i < len(orders) && err == nil; i++ {
		err = t.eraseQuotes(tx, orders[i].runNo)
	}
	c := &cancellation{reason: room.ReasonDeleted}
	if err == nil {
		err = t.cancel(tx, c, orders...)
	}
	if err != nil {
		return err
	}
	return t.announceBegun(tx, c)
}

// eraseQuotes removes what a run may have quoted of a deleted message: its progress, and its questions. An approval that was
// used stays, as the record of what was allowed.
func (t *Timeline) eraseQuotes(tx *store.Tx, runNo int64) error {
	run, err := selectOrderByNo(tx, runNo)
	if err != nil {
		return err
	}
	cards, err := selectUnapprovedCards(tx, &run)
	for i := 0; i < len(cards) && err == nil; i++ {
		if !cards[i].Deleted() {
			_, err = t.Delete(tx, cards[i])
		}
	}
	if err != nil {
		return err
	}
	return t.setProgress(tx, runNo, "")
}
