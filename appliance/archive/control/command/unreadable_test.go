package command_test

import (
	"testing"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func TestUnreadableAckOrLimitsLeaveTheDatabaseRunning(t *testing.T) {
	t.Parallel()
	for name, statement := range map[string]string{
		"ack":    `UPDATE daemon_commands SET ack = x'ff'`,
		"limits": `UPDATE daemons SET limits = x'ff'`,
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			row := r.enqueue(r.register(), query())
			damage := func(tx *store.Tx) error {
				_, err := tx.Exec(statement)
				return err
			}
			r.update(damage)
			_, err := r.reg.Daemons(ctx)
			if err == nil {
				_, err = r.queue.Explain(ctx, row.ID)
			}
			if err := r.tryUpdate(damage); err != nil {
				t.Errorf("a write after the read: %v", err)
			}
			wantFault(t, err, fault.Internal)
		})
	}
}
