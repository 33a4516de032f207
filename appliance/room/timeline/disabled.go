package timeline

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

const (
	senderDisabled    = "its sender's account was disabled"
	senderRemoved     = "its sender was removed from the room"
	senderLeftChannel = "its sender left the channel or was removed from it"
	guestsRevoked     = "the permission for guests was revoked"
)

// DropRequestsOf keeps agents from starting on the messages of a user who is being disabled. Work that has begun goes on.
func (t *Timeline) DropRequestsOf(tx *store.Tx, personNo int64) error {
	return t.dropRequests(tx, requestFilter{personNo: personNo}, senderDisabled)
}

// DropRequestsIn is DropRequestsOf for a user who is being removed from one room.
func (t *Timeline) DropRequestsIn(tx *store.Tx, roomNo, personNo int64) error {
	return t.dropRequests(tx, requestFilter{roomNo: roomNo, personNo: personNo}, senderRemoved)
}

// DropRequestsFromAccount is DropRequestsIn for what an account wrote in the room's channel, which it is no longer in.
func (t *Timeline) DropRequestsFromAccount(tx *store.Tx, roomNo int64, accountID string) error {
	return t.dropRequests(tx, requestFilter{roomNo: roomNo, accountID: accountID}, senderLeftChannel)
}

// DropGuestRequests is DropRequestsIn for what a bridge's guests asked of an agent that no longer allows them.
func (t *Timeline) DropGuestRequests(tx *store.Tx, roomNo, agentNo int64) error {
	return t.dropRequests(tx, requestFilter{roomNo: roomNo, agentNo: agentNo, guestsOnly: true}, guestsRevoked)
}

// isGuestShutOut reports whether a run is for a guest whom its agent no longer allows. That also happens without a revocation, as
// when the agent's owner changes.
func isGuestShutOut(tx store.Reader, r Run) (bool, error) {
	if r.askedBy != room.KindPerson || r.senderNo >= 0 {
		return false, nil
	}
	allowed, err := allowsGuests(tx, r)
	return !allowed, err
}

func notStartedNotice(reason string) string { return "did not start on this message: " + reason + "." }

func (t *Timeline) dropRequests(tx *store.Tx, f requestFilter, reason string) error {
	runs, err := selectQueuedBy(tx, f)
	if err != nil {
		return err
	}
	for _, r := range runs {
		notice := notStartedNotice(reason)
		if r.restored {
			notice = restoredNotice
		}
		if err := t.endRun(tx, r, notice); err != nil {
			return err
		}
	}
	return t.dropMentionsBy(tx, f, reason)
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
		received, err := hasReceipt(tx, m)
		if err != nil {
			return err
		}
		if !received && !t.presence.Delivered(m.agentNo, m.sequence) {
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
	return t.postInThread(tx, m.roomNo, m.thread, NewItem{Body: body})
}
