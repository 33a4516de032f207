package fire

import (
	"signalbox/appliance/agent/schedule"
	"signalbox/store"
)

// CodeDisabled is the error code of a buffered fire that was dropped because a user disabled its schedule.
const CodeDisabled = "schedule_disabled"

// DropBuffered implements schedule.Starter.
func (f *Fires) DropBuffered(tx *store.Tx, scheduleNo int64) error {
	n, err := dropBuffered(tx, scheduleNo, Trouble{Code: CodeDisabled, Message: "the schedule was disabled"})
	tx.AfterCommit(func() {
		for range n {
			f.opts.Observer.FireBecame(BufferExpired)
		}
	})
	return err
}

// CancelUnacknowledged implements schedule.Starter. A command that was sent may be sent to its session again; if it has
// arrived, its result still corrects the fire.
func (f *Fires) CancelUnacknowledged(tx *store.Tx, scheduleNo int64, why string) error {
	commands, err := unacknowledgedCommands(tx, scheduleNo)
	for i := 0; err == nil && i < len(commands); i++ {
		err = f.cmds.CancelIn(tx, commands[i], why)
	}
	return err
}

// OpenRuns implements schedule.Starter.
func (*Fires) OpenRuns(tx store.Reader, scheduleNo int64) (schedule.OpenRuns, error) {
	return countOpenRuns(tx, scheduleNo)
}
