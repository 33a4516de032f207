package timeline

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

// channelSkew is more than the times of two bridged messages can be off against each other.
const channelSkew = time.Minute

// stopTime is the time before which a typed stop covers the messages that a bridge has yet to deliver. A stop from a channel is dated
// back, so that the channel's order decides, which is more exact than the times of its messages.
func (s *scene) stopTime(tx *store.Tx) time.Time {
	if !s.writtenAt.IsZero() {
		return s.writtenAt.Add(-channelSkew)
	}
	return tx.Now()
}

// stopAgent carries out a typed stop for an agent's orders in the scene's conversation. It reports whether the stop has reached
// any order so far, and has had to leave none of these.
func (t *Timeline) stopAgent(tx *store.Tx, s *scene, c *cancellation, agentNo int64) (bool, error) {
	orders, err := selectStoppable(tx, s.cast.Room.No, agentNo, s.conversationNo())
	allowed := slices.DeleteFunc(slices.Clone(orders), func(o order) bool { return !mayCancel(s.cast, s.actor, &o.Order) })
	if err == nil {
		err = t.cancel(tx, c, allowed...)
	}
	return len(c.reached) > 0 && len(allowed) == len(orders), err
}

// stopUnnamed carries out a stop that neither names an agent nor finds work in its thread. It cancels what its sender has ordered
// or approved: all that is queued, and what is running if it can mean nothing else. A sender who has nothing open may mean a
// colleague's order, so those that wait are paused, which can be undone.
func (t *Timeline) stopUnnamed(tx *store.Tx, s *scene, out *outcome, hasArgs, isAnswered bool) error {
	open, err := selectOpenOrders(tx, s.cast.Room.No, 0, 0)
	if err != nil || len(open) == 0 {
		return err
	}
	approved, err := selectApprovedBy(tx, s.cast.Room.No, s.actor.No)
	if err != nil {
		return err
	}
	ended, err := selectLatestInThread(tx, s.root.no)
	isLate := len(ended) > 0 // it was meant for an order of this thread
	own := slices.DeleteFunc(slices.Clone(open), func(o order) bool { return !o.RequestedBy(s.actor) && !slices.Contains(approved, o.ID) })
	if len(own) == 0 {
		if err != nil || isLate || isAnswered {
			return err
		}
		return t.holdOthers(tx, s, out, open)
	}
	isClear := !hasArgs && !isLate && !slices.ContainsFunc(own, func(o order) bool { return o.ThreadNo != own[0].ThreadNo })
	for i := 0; i < len(own) && err == nil; i++ {
		if isClear || own[i].State == room.OrderQueued {
			err = t.cancel(tx, out.stop, own[i])
		} else {
			out.goesOn(&own[i])
		}
	}
	return err
}

func (t *Timeline) holdOthers(tx *store.Tx, s *scene, out *outcome, open []order) (err error) {
	for i := 0; i < len(open) && err == nil; i++ {
		switch o := &open[i]; {
		case o.Stopping() || !mayCancel(s.cast, s.actor, &o.Order):
		case o.Mode == room.ModeScript && o.State == room.OrderQueued && o.Hold == room.HoldNone:
			err = t.pause(tx, s, o)
			out.elsewhere = append(out.elsewhere, threadNotice{o.thread(), o.Sentence() + " " + o.NextStep()})
			out.replies = append(out.replies, reply{body: fmt.Sprintf("The order of %s to %s is paused.", o.Requester.Name, o.AgentName), short: "are paused"})
		case o.Hold == room.HoldNone:
			out.goesOn(o)
		}
	}
	return err
}

// goesOn says that a stop has not reached an order.
func (o *outcome) goesOn(open *order) {
	body := fmt.Sprintf("%s still has an order of %s, which this did not stop. To stop all its orders, type `!stop @%[1]s` outside threads.",
		open.AgentName, open.Requester.Name)
	if !slices.ContainsFunc(o.replies, func(r reply) bool { return r.body == body }) {
		o.replies = append(o.replies, reply{body: body, short: "were not stopped"})
	}
}
