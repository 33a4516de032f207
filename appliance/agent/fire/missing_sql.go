package fire

import (
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// sqlUnconfirmed holds for an unconfirmed run f. Once retention has removed its command, nothing shows that it was never sent.
const sqlUnconfirmed = `CASE
	WHEN f.status = 'acked_failed' THEN instr(coalesce(f.error_message, ''), '` + indeterminate + `') > 0
	WHEN f.status NOT IN ('delivered', 'failed') OR f.command_no IS NULL THEN 0
	WHEN f.error_code IN ('` + CodeMoved + `', '` + CodeChanged + `') THEN 0
	ELSE coalesce((SELECT u.status NOT IN ('pending', 'dispatched')
		AND (u.dispatched_at IS NOT NULL OR EXISTS (SELECT 1 FROM deliveries d WHERE d.command_no = u.command_no))
		FROM commands u WHERE u.command_no = f.command_no), 1) END`

// sqlChosen lists the ends that a user has asked for, by a command or with the schedule's catch_up.
const sqlChosen = `('` + CodeCancelled + `', '` + CodeSkipped + `', '` + CodeDisabled + `', '` + CodeMoved + `', '` + CodeCatchUp + `')`

// sqlMissing holds for a run f with the command c that has ended without a known task, although no user stopped it. Whoever
// changes a schedule's arguments still wants its runs.
const sqlMissing = `f.status IN ('delivered', 'acked_failed', 'failed', 'buffer_expired') AND f.task_id IS NULL AND CASE
	WHEN ` + sqlUnconfirmed + ` THEN f.status <> 'failed' AND c.command_no IS NOT NULL
	WHEN f.status = 'delivered' THEN c.status = 'timeout'
	WHEN f.status = 'acked_failed' THEN 1
	ELSE coalesce(f.error_code, '') NOT IN ` + sqlChosen + ` END`

const (
	sqlEveryRunCounts = `s.catch_up = '` + string(schedule.FireAll) + `'`
	joinRun           = ` JOIN schedules s ON s.schedule_no = f.schedule_no LEFT JOIN commands c ON c.command_no = f.command_no`
	newestFirst       = ` ORDER BY f.fired_at DESC, f.fire_no DESC`
)

// whereMissing selects the missing runs f that ended at ?2 or later, unless a user has since disabled or rescheduled the schedule,
// or has made up for all of them with a trigger. Where every run counts, missingOf counts the triggers off. ?3 bounds the search.
const whereMissing = joinRun + ` WHERE f.fired_at >= ?3 AND ` + sqlMissing + `
	AND s.is_enabled = 1 AND ` + sqlEndedAt + ` >= max(?2, coalesce(s.active_since, 0))
	AND (` + sqlEveryRunCounts + ` OR NOT EXISTS (SELECT 1 FROM fires m INDEXED BY fires_of_schedule_by_status
		WHERE m.schedule_no = f.schedule_no AND m.status = 'acked_success' AND m.fired_at >= ` + sqlEndedAt + ` AND m.origin = 'trigger'))`

const selectEnded = `SELECT f.fire_no, f.scheduled_for, f.fired_at, ` + sqlEndedAt + `, ` + sqlSucceeded + `, ` + sqlUnconfirmed + `,
	` + sqlReason + `, f.origin = 'trigger', 0 FROM fires f INDEXED BY fires_of_schedule_by_status`

// fromCapped selects the slots m that catch-up left out at ?2 or later although every run counts, because they were too many.
const fromCapped = ` FROM schedule_misfires m INDEXED BY schedule_misfires_capped CROSS JOIN schedules s ON s.schedule_no = m.schedule_no
	WHERE m.reason = 'catch_up_cap' AND m.at >= ?2 AND m.at >= coalesce(s.active_since, 0) AND s.is_enabled = 1 AND ` + sqlEveryRunCounts

const sqlEndedRuns = selectEnded + whereMissing + ` AND f.schedule_no = ?1
	UNION ALL ` + selectEnded + joinRun + ` WHERE f.schedule_no = ?1 AND f.status IN ('acked_success', 'delivered', 'acked_failed')
		AND f.fired_at >= ?2 AND f.origin = 'trigger' AND ` + sqlSucceeded + ` AND ` + sqlEveryRunCounts + `
	UNION ALL SELECT 0, m.last_slot, m.at, m.at, 0, 0, 'the server missed more slots than it catches up on', 0, m.slots - 1` + fromCapped + `
		AND m.schedule_no = ?1
	ORDER BY fired_at, fire_no`

// searchFrom returns when the oldest run was made that can have ended since the time. Runs expire in order, but how long they have
// waited by then depends on a setting, and on how long the server was stopped.
func searchFrom(tx store.Reader, since time.Time) (from time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(?2, coalesce((SELECT fired_at FROM fires INDEXED BY fires_expired
		WHERE error_code = '`+CodeExpired+`' AND finished_at >= ?1 ORDER BY finished_at, fired_at LIMIT 1), ?2))`,
		since, since.Add(-longestWait))
}

// endedRuns returns the schedule's missing runs since the time and, where every run counts, its successful triggers, in the order in
// which they were made.
func endedRuns(tx store.Reader, scheduleNo int64, since time.Time) ([]endedRun, error) {
	from, err := searchFrom(tx, since)
	if err != nil {
		return nil, err
	}
	return store.All(tx, func(row *store.Row) (r endedRun, err error) {
		var no int64
		err = row.Scan(&no, &r.scheduledFor, &r.firedAt, &r.endedAt, &r.succeeded, &r.unconfirmed, &r.reason, &r.manual, &r.earlierSlots)
		return r, err
	}, sqlEndedRuns, scheduleNo, since, from)
}

// schedulesThatMayHaveGaps returns the candidates for ListWithGaps, the one with the newest missing run first.
func schedulesThatMayHaveGaps(tx store.Reader, projectNo int64) ([]int64, error) {
	since := tx.Now().Add(-missingFor)
	from, err := searchFrom(tx, since)
	if err != nil {
		return nil, err
	}
	return store.Column[int64](tx, `SELECT schedule_no FROM (SELECT f.schedule_no, f.fired_at FROM fires f INDEXED BY fires_by_status`+whereMissing+`
		AND f.project_no = ?1 AND (`+sqlEveryRunCounts+` OR `+sqlUnconfirmed+`)
		UNION ALL SELECT m.schedule_no, m.at`+fromCapped+` AND s.project_no = ?1)
		GROUP BY schedule_no ORDER BY max(fired_at) DESC`, projectNo, since, from)
}

// mayLackRunFrom reports whether a run that was made at the time or later is missing, before triggers are counted off.
func mayLackRunFrom(tx store.Reader, scheduleNo int64, from time.Time) (may bool, err error) {
	since := tx.Now().Add(-missingFor)
	earliest, err := searchFrom(tx, since)
	if err != nil {
		return false, err
	}
	from = clock.Later(from, earliest)
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM fires f INDEXED BY fires_of_schedule_by_status`+whereMissing+`
		AND f.schedule_no = ?1)`, scheduleNo, since, from)
}

func isMissing(tx store.Reader, fireNo int64) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM fires f`+joinRun+` WHERE f.fire_no = ? AND `+sqlMissing+`)`, fireNo)
}
