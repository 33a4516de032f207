package timeline

import "signalbox/store"

const (
	senderDisabled       = "its sender's account was disabled."
	senderDisabledNotice = "did not start on this message: " + senderDisabled
)

// DropRequestsOf keeps agents from starting on the messages of a user who is being disabled. Work that has begun goes on.
func (t *Timeline) DropRequestsOf(tx *store.Tx, personNo int64) error {
	runs, err := selectQueuedBy(tx, personNo)
	if err != nil {
		return err
	}
	for _, r := range runs {
		notice := senderDisabledNotice
		if r.restored {
			notice = restoredNotice
		}
		if err := t.endRun(tx, r, notice); err != nil {
			return err
		}
	}
	return t.dropMentionsBy(tx, personNo)
}

func (t *Timeline) dropMentionsBy(tx *store.Tx, personNo int64) error {
	mentions, err := selectMentionsBy(tx, personNo)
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
		if err := t.closeForDisabledSender(tx, m); err != nil {
			return err
		}
	}
	return t.withdrawUndelivered(tx, undelivered, notDeliveredNotice(senderDisabled))
}

// closeForDisabledSender keeps a mention that one client has got from going to another.
func (t *Timeline) closeForDisabledSender(tx *store.Tx, m queuedMention) error {
	if err := closeDelivered(tx, m); err != nil || m.answered {
		return err
	}
	body := m.agentName + " got this message before its sender's account was disabled, and may still act on it."
	return t.postInThread(tx, m.roomNo, m.thread, NewItem{Body: body})
}
