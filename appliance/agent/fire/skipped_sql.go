package fire

import (
	"time"

	"signalbox/store"
)

// A restore renews active_since, so the slots that the lost server may have run are left out.
const sqlGaps = `SELECT g.* FROM (
	SELECT schedule_no, first_slot, last_slot, at, slots, 0 FROM schedule_misfires INDEXED BY schedule_misfires_by_time
		WHERE at >= ?2 AND reason <> 'catch_up_cap'
	UNION ALL SELECT schedule_no, min(scheduled_for), max(scheduled_for), max(finished_at), count(*), 1 FROM fires INDEXED BY fires_by_status
		WHERE project_no = ?1 AND status = 'buffer_expired' AND fired_at >= ?3 AND error_code = '` + CodeCatchUp + `' AND finished_at >= ?2
		GROUP BY schedule_no, finished_at / 60000000) g
	CROSS JOIN schedules s ON s.schedule_no = g.schedule_no
	WHERE s.project_no = ?1 AND s.is_enabled = 1 AND s.deleted_at IS NULL AND g.at > coalesce(s.active_since, 0)
	ORDER BY g.schedule_no, g.first_slot`

// selectGaps returns what was skipped since the time, by schedule and the oldest first.
func selectGaps(tx store.Reader, projectNo int64, since time.Time) ([]gap, error) {
	return store.All(tx, func(row *store.Row) (g gap, err error) {
		err = row.Scan(&g.scheduleNo, &g.first, &g.last, &g.at, &g.slots, &g.wereBuffered)
		return g, err
	}, sqlGaps, projectNo, since, since.Add(-longestWait))
}

// hasRunAfter reports whether a run that was due after the time has been submitted, or is on its way.
func hasRunAfter(tx store.Reader, scheduleNo int64, slot time.Time) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM fires INDEXED BY fires_of_schedule_by_status WHERE schedule_no = ?1
		AND status IN ('buffered', 'delivered', 'acked_success') AND fired_at > ?2 AND scheduled_for > ?2)`, scheduleNo, slot)
}
