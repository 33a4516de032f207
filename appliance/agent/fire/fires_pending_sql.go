package fire

import (
	"math"
	"time"

	"signalbox/store"
)

const pendingColumns = `b.pending_fire_no, b.id, b.fire_no, b.schedule_no, b.project_no, b.engine, b.payload, b.scheduled_for,
	b.enqueued_at, b.expires_at, b.held, b.on_hold, b.approved, b.sealed`

func pendingDest(p *Pending) []any {
	return []any{&p.No, &p.ID, &p.FireNo, &p.ScheduleNo, &p.ProjectNo, &p.Engine, &p.Payload, &p.ScheduledFor, &p.EnqueuedAt, &p.ExpiresAt,
		&p.Held, &p.OnHold, &p.Approved, &p.Sealed}
}

// What a deleted schedule has left in the buffer is nobody's, and what is held after a restore is a person's.
const (
	goneSchedules = `(SELECT schedule_no FROM schedules WHERE deleted_at IS NOT NULL)`
	livePending   = ` NOT b.on_hold AND b.schedule_no NOT IN ` + goneSchedules
)

// A comparison of pairs would read all of the group that it leaves: SQLite takes only its first column to the index here.
const sqlPendingGroups = `WITH RECURSIVE g(project_no, engine) AS (
	SELECT * FROM (SELECT project_no, engine FROM pending_fires ORDER BY project_no, engine LIMIT 1)
	UNION ALL
	SELECT n.project_no, n.engine FROM g JOIN pending_fires n ON n.pending_fire_no = coalesce(
		(SELECT b.pending_fire_no FROM pending_fires b WHERE b.project_no = g.project_no AND b.engine > g.engine
			ORDER BY b.engine LIMIT 1),
		(SELECT b.pending_fire_no FROM pending_fires b WHERE b.project_no > g.project_no ORDER BY b.project_no, b.engine LIMIT 1)))
SELECT project_no, engine FROM g`

// pendingGroups lists the groups that have buffered fires. Each step of the recursion goes to the next group by the index,
// however many fires one has.
func pendingGroups(tx store.Reader) ([]Group, error) {
	return store.All(tx, func(row *store.Row) (g Group, err error) {
		err = row.Scan(&g.ProjectNo, &g.Engine)
		return g, err
	}, sqlPendingGroups)
}

// pendingCount counts the buffered fires.
func pendingCount(tx store.Reader) (n int, err error) {
	return store.Scalar[int](tx, `SELECT (SELECT count(*) FROM pending_fires) -
		(SELECT count(*) FROM pending_fires WHERE schedule_no IN `+goneSchedules+`)`)
}

// pendingOfFire finds a fire in the buffer.
func pendingOfFire(tx store.Reader, fireNo int64) (p Pending, err error) {
	err = tx.QueryRow(`SELECT `+pendingColumns+` FROM pending_fires b WHERE b.fire_no = ?`, fireNo).Scan(pendingDest(&p)...)
	return p, err
}

// pendingHeld returns the numbers of the group's held fires that were buffered before the time, the oldest first.
func pendingHeld(tx store.Reader, g Group, before time.Time, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT b.fire_no FROM pending_fires b WHERE b.held = 1 AND b.project_no = ? AND b.engine = ? AND b.enqueued_at < ?
		AND`+livePending+` ORDER BY b.enqueued_at LIMIT ?`, g.ProjectNo, g.Engine, before, limit)
}

// pendingBuffers sums the buffer of the project up by engine; of one schedule when it is not 0.
func pendingBuffers(tx store.Reader, projectNo, scheduleNo int64) ([]Buffer, error) {
	where, args := `project_no = ?`, []any{projectNo}
	if scheduleNo != 0 {
		where, args = `schedule_no = ? AND +project_no = ?`, []any{scheduleNo, projectNo}
	}
	return store.All(tx, func(row *store.Row) (Buffer, error) {
		b := Buffer{Group: Group{ProjectNo: projectNo}}
		err := row.Scan(&b.Engine, &b.Fires, &b.Oldest, &b.Expiry)
		return b, err
	}, `SELECT engine, count(*), min(scheduled_for), min(expires_at) FROM pending_fires
		WHERE `+where+` AND NOT on_hold AND schedule_no NOT IN `+goneSchedules+` GROUP BY engine ORDER BY engine`, args...)
}

// pendingNextExpiry returns the earliest expires_at; the zero time when nothing is buffered.
func pendingNextExpiry(tx store.Reader) (at time.Time, err error) {
	err = store.NoRowIsZero(tx.QueryRow(`SELECT b.expires_at FROM pending_fires b WHERE` + livePending + ` ORDER BY b.expires_at LIMIT 1`).Scan(&at))
	return at, err
}

// pendingExpiryAfter reports whether a fire's expires_at lies after the time.
func pendingExpiryAfter(tx store.Reader, latest time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM pending_fires WHERE expires_at > ?)`, latest)
}

// pendingExpired lists fires whose buffer time has run out, the earliest first.
func pendingExpired(tx store.Reader, limit int) ([]Pending, error) {
	return store.All(tx, func(row *store.Row) (p Pending, err error) {
		err = row.Scan(pendingDest(&p)...)
		return p, err
	}, `SELECT `+pendingColumns+` FROM pending_fires b WHERE b.expires_at <= ? AND`+livePending+`
		ORDER BY b.expires_at, b.pending_fire_no LIMIT ?`, tx.Now(), limit)
}

// pendingBefore reports whether fires of the schedule wait in the buffer for the engine.
func pendingBefore(tx store.Reader, scheduleNo int64, engine string) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM pending_fires WHERE schedule_no = ? AND engine = ? AND NOT on_hold)`,
		scheduleNo, engine)
}

// pendingToReplay lists the buffered fires of a group behind a position, the oldest scheduled_for first, with what decides
// about them.
func pendingToReplay(tx *store.Tx, g Group, after Position, limit int) ([]Waiting, error) {
	from := int64(math.MinInt64) // a zero time would be bound as NULL
	if !after.ScheduledFor.IsZero() {
		from = after.ScheduledFor.UnixMicro()
	}
	return store.All(tx, func(row *store.Row) (w Waiting, err error) {
		err = row.Scan(append(pendingDest(&w.Pending), &w.FireID, &w.ScheduleID, &w.CatchUp, &w.Newest)...)
		return w, err
	}, sqlPendingToReplay, g.ProjectNo, g.Engine, from, after.No, limit)
}

const sqlPendingToReplay = `SELECT ` + pendingColumns + `, f.fire_id, s.id, s.catch_up, b.pending_fire_no =
		(SELECT n.pending_fire_no FROM pending_fires n WHERE n.schedule_no = b.schedule_no AND n.engine = b.engine AND NOT n.on_hold
			ORDER BY n.scheduled_for DESC, n.pending_fire_no DESC LIMIT 1)
	FROM pending_fires b JOIN fires f ON f.fire_no = b.fire_no JOIN schedules s ON s.schedule_no = b.schedule_no
	WHERE b.project_no = ? AND b.engine = ? AND (b.scheduled_for, b.pending_fire_no) > (?, ?) AND` + livePending + `
	ORDER BY b.scheduled_for, b.pending_fire_no LIMIT ?`
