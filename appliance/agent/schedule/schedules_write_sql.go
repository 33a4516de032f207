package schedule

import (
	"time"

	"signalbox/store"
)

// insertSchedule stores a schedule and returns its number; Conflict when the name is taken.
func insertSchedule(tx *store.Tx, s Schedule) (int64, error) {
	res, err := tx.Exec(`INSERT INTO schedules (id, project_no, engine, scheduler, name, task_name, kind, expression, timezone, queue,
		priority, args, kwargs, is_enabled, catch_up, external_id, source, source_hash, anchor_at, decided_at, next_run_at, last_run_at,
		total_runs, consecutive_failures, disabled_reason, created_at, updated_at, day_rule, active_since, sealed)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		s.ID, s.ProjectNo, s.Engine, s.Scheduler, s.Name, s.TaskName, string(s.Kind), s.Expression, s.Timezone, s.Queue,
		s.Priority, string(s.Args), string(s.Kwargs), s.IsEnabled, string(s.CatchUp), s.ExternalID, s.Source, s.SourceHash, s.AnchorAt,
		s.DecidedAt, store.TimeOrNull(s.NextRunAt), store.TimeOrNull(s.LastRunAt), s.TotalRuns, s.ConsecutiveFailures, s.DisabledReason, s.CreatedAt, s.UpdatedAt,
		string(s.DayRule), s.activeSince, s.Sealed)
	return res.LastInsertID(), err
}

// updateSchedule stores every changeable field.
func updateSchedule(tx *store.Tx, s Schedule) error {
	return tx.Do(`UPDATE schedules SET engine = ?, name = ?, task_name = ?, kind = ?, expression = ?, timezone = ?, queue = ?,
		priority = ?, args = ?, kwargs = ?, is_enabled = ?, catch_up = ?, external_id = ?, source = ?, source_hash = ?, anchor_at = ?,
		decided_at = ?, next_run_at = ?, last_run_at = ?, total_runs = ?, consecutive_failures = ?, disabled_reason = ?, updated_at = ?,
		day_rule = ?, seen_at = ?, due_at = ?, overdue_at = ?, active_since = ?, created_at = ?, sealed = ? WHERE schedule_no = ?`,
		s.Engine, s.Name, s.TaskName, string(s.Kind), s.Expression, s.Timezone, s.Queue, s.Priority, string(s.Args), string(s.Kwargs),
		s.IsEnabled, string(s.CatchUp), s.ExternalID, s.Source, s.SourceHash, s.AnchorAt, s.DecidedAt, store.TimeOrNull(s.NextRunAt),
		store.TimeOrNull(s.LastRunAt), s.TotalRuns, s.ConsecutiveFailures, s.DisabledReason, s.UpdatedAt, string(s.DayRule),
		store.TimeOrNull(s.SeenAt), store.TimeOrNull(s.DueAt), store.TimeOrNull(s.OverdueAt), s.activeSince, s.CreatedAt, s.Sealed, s.No)
}

// sqlSetDeleted takes the time as ?1.
const sqlSetDeleted = `deleted_at = ?1, is_enabled = 0, next_run_at = NULL, due_at = NULL, overdue_at = NULL, updated_at = ?1`

// deleteSchedule takes a schedule away: nothing finds it from here on, it fires no more, and its name is free. What is left
// of it is purgeSchedule's.
func deleteSchedule(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE schedules SET `+sqlSetDeleted+`, removal = NULL WHERE schedule_no = ?2`, tx.Now(), no)
}

// What a deleted schedule leaves, in the order in which it goes: what waits in the buffer first.
var sqlPurgeSchedule = [...]string{
	`DELETE FROM pending_fires WHERE pending_fire_no IN (SELECT pending_fire_no FROM pending_fires WHERE schedule_no = ? LIMIT ?)`,
	`DELETE FROM fires WHERE fire_no IN (SELECT fire_no FROM fires WHERE schedule_no = ? LIMIT ?)`,
	`DELETE FROM schedule_misfires WHERE misfire_no IN (SELECT misfire_no FROM schedule_misfires WHERE schedule_no = ? LIMIT ?)`,
}

// purgeSchedule removes at most limit rows that a deleted schedule has left, and the schedule itself when none is; gone
// says that nothing is left.
func purgeSchedule(tx *store.Tx, no int64, limit int) (removed int, gone bool, err error) {
	for _, query := range sqlPurgeSchedule {
		res, err := tx.Exec(query, no, limit-removed)
		if err != nil {
			return removed, false, err
		}
		if removed += int(res.RowsAffected()); removed >= limit {
			return removed, false, nil
		}
	}
	err = tx.Do(`DELETE FROM schedules WHERE schedule_no = ? AND deleted_at IS NOT NULL`, no)
	return removed, err == nil, err
}

// setDecided stores what a decision or a rewind changes. A schedule that was disabled
// stays without a next slot. A new run is awaited, unless an older one still is.
func setDecided(tx *store.Tx, s Schedule) error {
	return tx.Do(`UPDATE schedules SET decided_at = ?1, next_run_at = CASE WHEN is_enabled = 1 THEN ?2 END, last_run_at = ?3, total_runs = ?4,
		due_at = iif(due_at IS NULL AND is_enabled = 1 AND total_runs < ?4, ?5, due_at), fired = ?7, created_at = ?8 WHERE schedule_no = ?6`,
		s.DecidedAt, store.TimeOrNull(s.NextRunAt), store.TimeOrNull(s.LastRunAt), s.TotalRuns, tx.Now(), s.No, s.fired, s.CreatedAt)
}

// setAllActiveSince keeps every schedule from catching up on slots before the time.
func setAllActiveSince(tx *store.Tx, since time.Time) error {
	return tx.Do(`UPDATE schedules SET active_since = ? WHERE is_enabled = 1`, since)
}

// SetDisabled disables a schedule by itself and says why. It reports whether it was enabled.
func SetDisabled(tx *store.Tx, no int64, reason string) (bool, error) {
	res, err := tx.Exec(`UPDATE schedules SET is_enabled = 0, next_run_at = NULL, due_at = NULL, overdue_at = NULL, disabled_reason = ?, updated_at = ?
		WHERE schedule_no = ? AND is_enabled = 1`, reason, tx.Now(), no)
	return res.RowsAffected() == 1, err
}

// CountFailure adds n to the schedule's consecutive failures; n 0 sets them to 0.
func CountFailure(tx *store.Tx, no int64, n int) error {
	return tx.Do(`UPDATE schedules SET consecutive_failures = CASE WHEN ? = 0 THEN 0 ELSE consecutive_failures + ? END
		WHERE schedule_no = ?`, n, n, no)
}

// insertMisfire records slots that were passed over.
func insertMisfire(tx *store.Tx, m Misfire) error {
	return tx.Do(`INSERT INTO schedule_misfires (schedule_no, at, first_slot, last_slot, slots, reason) VALUES (?, ?, ?, ?, ?, ?)`,
		m.ScheduleNo, m.At, m.FirstSlot, m.LastSlot, m.Slots, string(m.Reason))
}

const sqlPruneMisfires = `DELETE FROM schedule_misfires WHERE misfire_no IN
	(SELECT misfire_no FROM schedule_misfires WHERE at < ? ORDER BY at LIMIT ?)`

// pruneMisfires removes at most limit misfires older than the time, the oldest first.
func pruneMisfires(tx *store.Tx, before time.Time, limit int) (int, error) {
	res, err := tx.Exec(sqlPruneMisfires, before, limit)
	return int(res.RowsAffected()), err
}
