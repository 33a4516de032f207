package schedule

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// sqlUnexpectedTasks takes the project as ?1.
const sqlUnexpectedTasks = `SELECT task_name FROM schedules INDEXED BY schedules_removed WHERE project_no = ?1 AND removal = 'unexpected'`

// selectRemoved returns the project's removed schedules that meet the condition, by name.
func selectRemoved(tx store.Reader, projectNo int64, condition string, args ...any) ([]Removed, error) {
	return store.All(tx, func(row *store.Row) (r Removed, err error) {
		r.Schedule, err = scanSchedule(row, &r.At, &r.lastReportedAt, &r.isUnexpected)
		return r, err
	}, `SELECT `+scheduleColumns+`, s.deleted_at, s.reported_at, s.removal = 'unexpected'
		FROM schedules s INDEXED BY schedules_removed JOIN projects p ON p.project_no = s.project_no
		WHERE s.project_no = ?1 AND s.removal IS NOT NULL AND `+condition+` ORDER BY s.name`, append([]any{projectNo}, args...)...)
}

// ListUnexpectedlyRemoved returns the removed schedules of a project that need attention, by name.
func ListUnexpectedlyRemoved(tx store.Reader, projectNo int64) ([]Removed, error) {
	return selectRemoved(tx, projectNo, `s.removal = 'unexpected' AND s.deleted_at > ?`, tx.Now().Add(-KeepRemoved))
}

func removedByName(tx store.Reader, projectNo int64, scheduler, name string) ([]Removed, error) {
	return selectRemoved(tx, projectNo, `s.name = ? AND s.scheduler = ?`, name, scheduler)
}

// removedForUnexpectedTasks returns the unexpectedly removed schedules, and the other removed ones of their tasks.
func removedForUnexpectedTasks(tx store.Reader, projectNo int64) ([]Removed, error) {
	return selectRemoved(tx, projectNo, `s.task_name IN (`+sqlUnexpectedTasks+`)`)
}

// removedByID finds a removed schedule of the project, which a user may still delete.
func removedByID(tx store.Reader, projectNo int64, id uuid.UUID) (*Schedule, error) {
	found, err := selectRemoved(tx, projectNo, `s.id = ?`, id)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0].Schedule, nil
}

// unexpectedIDs returns the ids of unexpectedly removed schedules that have the name or lie in [from, to], at most limit.
func unexpectedIDs(tx store.Reader, projectNo int64, name string, from, to uuid.UUID, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM schedules INDEXED BY schedules_removed WHERE project_no = ? AND removal = 'unexpected'
		AND (name = ? OR id BETWEEN ? AND ?) ORDER BY id LIMIT ?`, projectNo, name, from, to, limit)
}

// schedulesForUnexpectedTasks returns the schedules that send the task of an unexpectedly removed one.
func schedulesForUnexpectedTasks(tx store.Reader, projectNo int64) ([]Schedule, error) {
	return querySchedules(tx, `SELECT `+scheduleColumns+fromSchedules+` WHERE s.project_no = ?1 AND s.task_name IN (`+sqlUnexpectedTasks+`)`+LiveSchedule, projectNo)
}

// setRemoved is deleteSchedule that keeps the history. Nobody misses a disabled schedule. A one-time schedule leaves its scheduler
// when it has run, so it is not kept at all.
func setRemoved(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE schedules SET `+sqlSetDeleted+`,
		removal = CASE WHEN kind = 'clocked' THEN NULL WHEN is_enabled THEN 'unexpected' ELSE 'expected' END WHERE schedule_no = ?2`, tx.Now(), no)
}

func setRestored(tx *store.Tx, no int64, anchor time.Time) error {
	return tx.Do(`UPDATE schedules SET deleted_at = NULL, removal = NULL, anchor_at = ? WHERE schedule_no = ?`, anchor, no)
}

func setRemovalExpected(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE schedules SET removal = 'expected' WHERE schedule_no = ?`, no)
}

// expectRemovalOf is setRemovalExpected for the schedule that its scheduler knew by the text.
func expectRemovalOf(tx *store.Tx, projectNo int64, scheduler, known string) error {
	return tx.Do(`UPDATE schedules INDEXED BY schedules_removed SET removal = 'expected' WHERE project_no = ? AND removal = 'unexpected'
		AND scheduler = ? AND ? IN (external_id, name)`, projectNo, scheduler, known)
}

// schedulesKeptLongEnough returns the removed schedules whose history may go.
func schedulesKeptLongEnough(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT schedule_no FROM schedules WHERE deleted_at <= ? AND removal IS NOT NULL`, tx.Now().Add(-KeepRemoved))
}
