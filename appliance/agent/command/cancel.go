package command

import "signalbox/store"

// SentBeforeCancel is the error of a cancelled command that an agent may have received.
const SentBeforeCancel = "sent before it was cancelled: it may still run"

// cancelled is Cancel, and notes in the error that the command was sent. The deliveries decide that: a command that was queued
// again has no time of dispatch.
func cancelled(tx *store.Tx, before Command) (Command, error) {
	next, err := before.Cancel(tx.Now())
	if err != nil {
		return next, err
	}
	sent, err := wasSent(tx, before.No)
	if sent {
		next.Error = new(SentBeforeCancel)
	}
	return next, err
}
