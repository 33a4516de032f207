package timeline

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// DropRequestsOf keeps agents from starting on the messages of a user who is being disabled. Work that has begun goes on.
func (t *Timeline) DropRequestsOf(tx *store.Tx, personNo int64) error {
	return t.dropRequests(tx, requestFilter{personNo: personNo}, room.ReasonSenderDisabled)
}

// DropRequestsIn is DropRequestsOf for a user who is being removed from one room.
func (t *Timeline) DropRequestsIn(tx *store.Tx, roomNo, personNo int64) error {
	return t.dropRequests(tx, requestFilter{roomNo: roomNo, personNo: personNo}, room.ReasonSenderRemoved)
}

// DropRequestsFromAccount is DropRequestsIn for what an account wrote in the room's channel, which it is no longer in.
func (t *Timeline) DropRequestsFromAccount(tx *store.Tx, roomNo int64, accountID string) error {
	return t.dropRequests(tx, requestFilter{roomNo: roomNo, accountID: accountID}, room.ReasonSenderLeft)
}

// DropGuestRequests is DropRequestsIn for what a bridge's guests asked of an agent that no longer allows them.
func (t *Timeline) DropGuestRequests(tx *store.Tx, roomNo, agentNo int64) error {
	return t.dropRequests(tx, requestFilter{roomNo: roomNo, agentNo: agentNo, guestsOnly: true}, room.ReasonGuestsRevoked)
}

func (t *Timeline) dropRequests(tx *store.Tx, f requestFilter, reason room.OrderReason) error {
	orders, err := selectWaitingBy(tx, f)
	for i := 0; i < len(orders) && err == nil; i++ {
		err = t.cancelWithNotice(tx, orders[i], reason)
	}
	if err != nil {
		return err
	}
	return t.dropMentionsBy(tx, f, reason.Cause())
}

func (t *Timeline) dropMentionsBy(tx *store.Tx, f requestFilter, reason string) error {
	mentions, err := selectMentionsBy(tx, f)
	if err != nil {
		return err
	}
	var undelivered []queuedMention
	for _, m := range mentions {
		if m.delivered {
			continue
		}
		if !t.presence.Delivered(m.agentNo, m.sequence) {
			undelivered = append(undelivered, m)
			continue
		}
		if err := t.closeReceived(tx, m, reason); err != nil {
			return err
		}
	}
	return t.withdrawUndelivered(tx, undelivered, notDeliveredNotice(reason+"."))
}

// closeReceived keeps a mention that one client has got from going to another.
func (t *Timeline) closeReceived(tx *store.Tx, m queuedMention, reason string) error {
	if err := closeDelivered(tx, m); err != nil || m.answered {
		return err
	}
	body := m.agentName + " got this message before " + reason + ", and may still act on it."
	return t.postInThread(tx, m.roomNo, m.thread, body)
}
