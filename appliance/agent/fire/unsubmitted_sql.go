package fire

import (
	"time"

	"signalbox/store"
)

// sqlUnsubmitted holds for a run f with the command c that has ended without a task, although no user stopped it.
const sqlUnsubmitted = `f.status IN ('delivered', 'acked_failed', 'failed') AND f.task_id IS NULL AND CASE f.status
	WHEN 'delivered' THEN c.status = 'timeout'
	WHEN 'failed' THEN f.error_code IN ('` + CodeCommand + `', '` + CodeRefused + `')
	ELSE 1 END AND NOT (` + sqlUnconfirmed + `)`

// With max(), SQLite takes the other columns from the newest run.
const (
	selectUnsubmitted = `SELECT f.schedule_no, count(*), f.scheduled_for, max(f.fired_at), ` + sqlEndedAt + `, ` + sqlReason + ` FROM fires f `
	whereUnsubmitted  = ` JOIN schedules s ON s.schedule_no = f.schedule_no LEFT JOIN commands c ON c.command_no = f.command_no
	WHERE ` + sqlUnsubmitted + ` AND ` + sqlNotDealtWith
	perSchedule = ` GROUP BY f.schedule_no`

	sqlUnsubmittedOfProject  = selectUnsubmitted + `INDEXED BY fires_by_status` + whereUnsubmitted + ` AND f.project_no = ?1` + perSchedule
	sqlUnsubmittedOfSchedule = selectUnsubmitted + `INDEXED BY fires_of_schedule_by_status` + whereUnsubmitted + ` AND f.schedule_no = ?1` + perSchedule
)

func queryUnsubmitted(tx store.Reader, query string, of int64, firedFrom time.Time) ([]Unsubmitted, error) {
	since := tx.Now().Add(-unconfirmedFor)
	if earliest := since.Add(-longestWait); firedFrom.Before(earliest) {
		firedFrom = earliest
	}
	return store.All(tx, func(row *store.Row) (u Unsubmitted, err error) {
		err = row.Scan(&u.scheduleNo, &u.Count, &u.scheduledFor, &u.firedAt, &u.endedAt, &u.reason)
		return u, err
	}, query, of, since, firedFrom)
}

func unsubmittedOfProject(tx store.Reader, projectNo int64) ([]Unsubmitted, error) {
	return queryUnsubmitted(tx, sqlUnsubmittedOfProject, projectNo, time.Time{})
}

// unsubmittedOfSchedule returns the zero value if no such run was made at firedFrom or later.
func unsubmittedOfSchedule(tx store.Reader, scheduleNo int64, firedFrom time.Time) (Unsubmitted, error) {
	runs, err := queryUnsubmitted(tx, sqlUnsubmittedOfSchedule, scheduleNo, firedFrom)
	if len(runs) == 0 {
		return Unsubmitted{}, err
	}
	return runs[0], err
}

func isUnsubmitted(tx store.Reader, fireNo int64) (is bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM fires f LEFT JOIN commands c ON c.command_no = f.command_no
		WHERE f.fire_no = ? AND `+sqlUnsubmitted+`)`, fireNo).Scan(&is)
	return is, err
}
