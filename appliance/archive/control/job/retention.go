package job

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/store"
)

// RenewRetention starts the retention anew for the trash that became due while its policy was disabled. Whoever enables a policy wants
// its copies, and may not think of what it evicted long ago.
func (e *Engine) RenewRetention(tx *store.Tx, policy uuid.UUID) error {
	overdue, err := selectOverdue(tx, policy)
	if err != nil {
		return err
	}
	for _, no := range overdue {
		if err := e.renewRetention(tx, no); err != nil {
			return err
		}
	}
	return nil
}

func (e *Engine) renewRetention(tx *store.Tx, jobNo int64) error {
	row, err := jobByNo(tx, jobNo)
	if err != nil {
		return err
	}
	jt, err := e.load(tx, row)
	if err != nil {
		return err
	}
	jt.row.RetainUntil = tx.Now().Add(retention(jt.def))
	if err := updateJob(tx, &jt.row); err != nil {
		return err
	}
	if err := e.daemons.ClearAlert(tx, archive.AlertPurgeWaits, row.SourceNo, row.No); err != nil {
		return err
	}
	if row.State != stateWaiting || row.Wait != waitBackoff {
		return nil
	}
	return e.cleared(tx, jt.row, "its policy was enabled")
}
