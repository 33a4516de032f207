package timeline

import "signalbox/store"

const (
	senderDisabled       = "its sender's account was disabled"
	senderRemoved        = "its sender was removed from the room"
	senderDisabledNotice = "did not start on this message: " + senderDisabled + "."

	allRooms = 0
)

// DropRequestsOf keeps agents from starting on the messages of a user who is being disabled. Work that has begun goes on.
func (t *Timeline) DropRequestsOf(tx *store.Tx, personNo int64) error {
	return t.dropRequests(tx, personNo, allRooms, senderDisabled)
}

// DropRequestsIn is DropRequestsOf for a user who is being removed from one room.
func (t *Timeline) DropRequestsIn(tx *store.Tx, roomNo, personNo int64) error {
	return t.dropRequests(tx, personNo, roomNo, senderRemoved)
}

func (t *Timeline) dropRequests(tx *store.Tx, personNo, roomNo int64, reason string) error {
	runs, err := selectQueuedBy(tx, personNo, roomNo)
	if err != nil {
		return err
	}
	for _, r := range runs {
		notice := "did not start on this message: " + reason + "."
		if r.restored {
			notice = restoredNotice
		}
		if err := t.endRun(tx, r, notice); err != nil {
			return err
		}
	}
	return t.dropMentionsBy(tx, personNo, roomNo, reason)
}

func (t *Timeline) dropMentionsBy(tx *store.Tx, personNo, roomNo int64, reason string) error {
	mentions, err := selectMentionsBy(tx, personNo, roomNo)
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
