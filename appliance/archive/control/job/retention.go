package job

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/date"
	"signalbox/store"
)

// RenewRetention starts the retention anew for the trash that became due while its policy was disabled. Whoever enables a policy wants
// its copies, and may not think of what it evicted long ago.
func (e *Engine) RenewRetention(tx *store.Tx, policy uuid.UUID) error {
	return e.withEach(tx, selectOverdue, policy, func(jt *jobTx) error {
		j := &jt.row
		j.RetainUntil, jt.stale = tx.Now().Add(retention(j.Definition)), true
		if err := cmp.Or(updateJob(tx, j), e.o.Daemons.ClearAlert(tx, archive.AlertPurgeWaits, j.SourceNo, j.No)); err != nil {
			return err
		}
		if j.State != stateWaiting || j.Wait != waitBackoff {
			return nil
		}
		return jt.move(decide.Cleared{}, "its policy was enabled")
	})
}

// retentionExtension is how long the trash must still stay after RetainUntil, because the clock is or was behind.
func (jt *jobTx) retentionExtension() time.Duration {
	keep := retention(jt.row.Definition)
	return date.Extension(jt.e.o.Clock, jt.row.RetainUntil.Add(-keep), keep)
}

// boundRetention lets a job wait for its retention from now, when it would wait for longer than that: the content was
// released no later than now.
func (jt *jobTx) boundRetention() error {
	latest := jt.tx.Now().Add(retention(jt.row.Definition))
	if !jt.row.RetainUntil.After(latest) {
		return nil
	}
	jt.row.RetainUntil, jt.row.RetryAt = latest, latest
	return updateJob(jt.tx, &jt.row)
}
