package fire

import (
	"time"

	"signalbox/appliance/held"
	"signalbox/store"
)

// holdPending also holds what was approved after an earlier restore: that may have run since the backup, too.
func holdPending(tx *store.Tx) error {
	return tx.Do(`UPDATE pending_fires SET on_hold = 1, approved = 0, held = 0`)
}

func approvePending(tx *store.Tx, no int64, expires time.Time) error {
	return tx.Do(`UPDATE pending_fires SET on_hold = 0, approved = 1, enqueued_at = ?, expires_at = ? WHERE pending_fire_no = ?`,
		tx.Now(), expires, no)
}

func selectOnHold(tx store.Reader) ([]held.Item, error) {
	return store.All(tx, func(row *store.Row) (held.Item, error) {
		it := held.Item{Kind: held.ScheduledRun}
		err := row.Scan(&it.No, &it.ID, &it.ProjectNo, &it.Name, &it.Detail, &it.DueAt)
		return it, err
	}, `SELECT b.fire_no, f.fire_id, b.project_no, s.name, coalesce(b.payload ->> 'task_name', ''), b.scheduled_for
		FROM pending_fires b INDEXED BY pending_fires_on_hold CROSS JOIN fires f ON f.fire_no = b.fire_no
		CROSS JOIN schedules s ON s.schedule_no = b.schedule_no WHERE b.on_hold = 1 AND s.deleted_at IS NULL`)
}

func countOnHold(tx store.Reader, scheduleNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM pending_fires WHERE schedule_no = ? AND on_hold`, scheduleNo)
}

// isBeforeRestore reports whether the database has lost some of what happened after the time.
func isBeforeRestore(tx store.Reader, at time.Time) (before bool, err error) {
	return store.Scalar[bool](tx, `SELECT coalesce(? < `+held.SQLLostUntil+`, 0)`, at)
}
