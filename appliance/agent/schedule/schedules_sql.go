package schedule

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

const scheduleColumns = `s.schedule_no, s.id, s.project_no, p.id, s.engine, s.scheduler, s.name, s.task_name, s.kind, s.expression,
	s.timezone, s.queue, s.priority, s.args, s.kwargs, s.is_enabled, s.catch_up, s.external_id, s.source, s.source_hash, s.anchor_at,
	s.decided_at, s.next_run_at, s.last_run_at, s.total_runs, s.consecutive_failures, s.disabled_reason, s.created_at, s.updated_at,
	s.day_rule, (SELECT id FROM agents WHERE agent_no = s.reported_by), s.seen_at, s.seen_task_no, s.first_run_due, s.due_at, s.overdue_at,
	s.active_since, s.fired, s.sealed`

const fromSchedules = ` FROM schedules s JOIN projects p ON p.project_no = s.project_no`

// A schedule that was deleted is there until its history is gone, and no read finds it.
const LiveSchedule = ` AND s.deleted_at IS NULL`

// scanSchedule reads scheduleColumns, and the columns after them into more.
func scanSchedule(row *store.Row, more ...any) (s Schedule, err error) {
	var raw struct {
		next, last, seen, due, overdue time.Time
		reporter                       uuid.NullUUID
	}
	err = row.Scan(append([]any{&s.No, &s.ID, &s.ProjectNo, &s.ProjectID, &s.Engine, &s.Scheduler, &s.Name, &s.TaskName, &s.Kind,
		&s.Expression, &s.Timezone, &s.Queue, &s.Priority, &s.Args, &s.Kwargs, &s.IsEnabled, &s.CatchUp, &s.ExternalID, &s.Source,
		&s.SourceHash, &s.AnchorAt, &s.DecidedAt, &raw.next, &raw.last, &s.TotalRuns, &s.ConsecutiveFailures, &s.DisabledReason,
		&s.CreatedAt, &s.UpdatedAt, &s.DayRule, &raw.reporter, &raw.seen, &s.SeenTaskNo, &s.FirstRunDue, &raw.due, &raw.overdue,
		&s.activeSince, &s.fired, &s.Sealed}, more...)...)
	s.NextRunAt, s.LastRunAt = store.TimeOrNil(raw.next), store.TimeOrNil(raw.last)
	s.SeenAt, s.DueAt, s.OverdueAt = store.TimeOrNil(raw.seen), store.TimeOrNil(raw.due), store.TimeOrNil(raw.overdue)
	if raw.reporter.Valid {
		s.ReportedBy = &raw.reporter.UUID
	}
	return s, err
}

func querySchedule(tx store.Reader, where string, args ...any) (Schedule, error) {
	return scanSchedule(tx.QueryRow(`SELECT `+scheduleColumns+fromSchedules+` WHERE `+where+LiveSchedule, args...))
}

func querySchedules(tx store.Reader, query string, args ...any) ([]Schedule, error) {
	return store.List(tx, func(row *store.Row) (Schedule, error) { return scanSchedule(row) }, query, args...)
}

// ByNo finds a schedule by its number.
func ByNo(tx store.Reader, no int64) (Schedule, error) {
	return querySchedule(tx, `s.schedule_no = ?`, no)
}

// ByID finds a schedule of the project.
func ByID(tx store.Reader, projectNo int64, id uuid.UUID) (Schedule, error) {
	return querySchedule(tx, `s.id = ? AND s.project_no = ?`, id, projectNo)
}

// ByName finds a schedule by its name in its project and scheduler.
func ByName(tx store.Reader, projectNo int64, scheduler, name string) (Schedule, error) {
	return querySchedule(tx, `s.project_no = ? AND s.scheduler = ? AND s.name = ?`, projectNo, scheduler, name)
}

// schedulesKnownAs returns the records that their scheduler knows by the text: as external id, or else as name.
func schedulesKnownAs(tx store.Reader, projectNo int64, scheduler, known string) ([]Schedule, error) {
	const of = `SELECT ` + scheduleColumns + fromSchedules + ` WHERE s.project_no = ? AND s.scheduler = ?` + LiveSchedule
	rows, err := querySchedules(tx, of+` AND coalesce(s.external_id, s.name) = ?`, projectNo, scheduler, known)
	if err != nil || len(rows) > 0 {
		return rows, err
	}
	return querySchedules(tx, of+` AND s.name = ?`, projectNo, scheduler, known)
}

// listSchedules returns a page by name and id.
func listSchedules(tx store.Reader, projectNo int64, f Filter, page Page) ([]Schedule, error) {
	var q store.Where
	q.And(`s.project_no = ?`+LiveSchedule, projectNo)
	q.Equal(`s.engine`, f.Engine)
	q.Equal(`s.scheduler`, f.Scheduler)
	q.Equal(`s.source`, f.Source)
	if f.Enabled != nil {
		q.And(`s.is_enabled = ?`, *f.Enabled)
	}
	if page.AfterName != "" {
		q.And(`(s.name, s.id) > (?, ?)`, page.AfterName, page.AfterID)
	}
	return querySchedules(tx, q.Text(`SELECT `+scheduleColumns+fromSchedules)+` ORDER BY s.name, s.id LIMIT ?`, append(q.Args, page.Limit)...)
}

// scheduleIDsBetween returns ids of the project's schedules in [from, to], at most limit.
func scheduleIDsBetween(tx store.Reader, projectNo int64, from, to uuid.UUID, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM schedules WHERE id BETWEEN ? AND ? AND +project_no = ? AND deleted_at IS NULL
		ORDER BY id LIMIT ?`, from, to, projectNo, limit)
}

// scheduleIDsNamed returns the ids of the project's schedules of the name, at most limit. Reported ones count only where no user
// has made one of the name, as after an import of Celery's beat_schedule.
func scheduleIDsNamed(tx store.Reader, projectNo int64, name string, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `WITH named AS (SELECT id, reported_by FROM schedules WHERE project_no = ? AND name = ? AND deleted_at IS NULL)
		SELECT id FROM named WHERE reported_by IS NULL OR NOT EXISTS (SELECT 1 FROM named WHERE reported_by IS NULL) ORDER BY id LIMIT ?`,
		projectNo, name, limit)
}

// schedulesDue returns schedules that are due, the earliest next slot first. Only those of our own scheduler have a next slot.
func schedulesDue(tx store.Reader, q DueQuery) ([]Due, error) {
	query := `SELECT ` + scheduleColumns + `, p.is_active` + fromSchedules + ` WHERE s.next_run_at <= ?`
	args := []any{q.UpTo}
	if !q.After.IsZero() {
		query += ` AND s.next_run_at > ?`
		args = append(args, q.After)
	}
	if q.FireAll != nil {
		query += ` AND (s.catch_up = 'fire_all_missed') = ?`
		args = append(args, *q.FireAll)
	}
	return store.All(tx, func(row *store.Row) (d Due, err error) {
		d.Schedule, err = scanSchedule(row, &d.ProjectActive)
		return d, err
	}, query+` ORDER BY s.next_run_at, s.schedule_no LIMIT ?`, append(args, q.Limit)...)
}

// scheduleNextRun returns the earliest next slot that lies after the time; the zero time when there is none.
func scheduleNextRun(tx store.Reader, after time.Time) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(next_run_at) FROM schedules WHERE next_run_at > ?`, after)
}

// schedulesAhead returns enabled schedules of ours that are decided beyond the time. It reads every schedule: it is for the
// start and for a clock that was set back.
func schedulesAhead(tx store.Reader, beyond time.Time, aboveNo int64, limit int) ([]Schedule, error) {
	return querySchedules(tx, `SELECT `+scheduleColumns+fromSchedules+` WHERE s.schedule_no > ? AND s.scheduler = '`+Own+`'
		AND s.is_enabled = 1 AND s.decided_at > ? ORDER BY s.schedule_no LIMIT ?`, aboveNo, beyond, limit)
}

// scheduleMissed returns how many slots of a schedule were passed over since the time.
func scheduleMissed(tx store.Reader, scheduleNo int64, since time.Time) (n int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(sum(slots), 0) FROM schedule_misfires WHERE schedule_no = ? AND at >= ?`, scheduleNo, since)
}

// scheduleMisfires returns the newest misfires of a schedule, newest first.
func scheduleMisfires(tx store.Reader, scheduleNo int64, limit int) ([]Misfire, error) {
	return store.List(tx, func(row *store.Row) (m Misfire, err error) {
		err = row.Scan(&m.No, &m.ScheduleNo, &m.At, &m.FirstSlot, &m.LastSlot, &m.Slots, &m.Reason)
		return m, err
	}, `SELECT misfire_no, schedule_no, at, first_slot, last_slot, slots, reason FROM schedule_misfires
		WHERE schedule_no = ? ORDER BY misfire_no DESC LIMIT ?`, scheduleNo, limit)
}

const sqlSchedulesDeleted = `SELECT schedule_no FROM schedules WHERE deleted_at IS NOT NULL AND removal IS NULL
	ORDER BY deleted_at, schedule_no LIMIT ?`

// schedulesDeleted lists schedules that were deleted and are to be purged, the first deleted first.
func schedulesDeleted(tx store.Reader, limit int) ([]int64, error) {
	return store.Column[int64](tx, sqlSchedulesDeleted, limit)
}

// scheduleControllers returns the online agents of the project that list a scheduler adapter, the most recently seen first.
func scheduleControllers(tx store.Reader, projectNo int64) ([]Controller, error) {
	return store.All(tx, func(row *store.Row) (c Controller, err error) {
		err = row.Scan(&c.AgentID, store.JSON(&c.Schedulers))
		return c, err
	}, `SELECT id, scheduler_adapters FROM agents a WHERE project_no = ? AND revoked_at IS NULL AND state = 'online'
		AND scheduler_adapters <> '[]' ORDER BY `+agent.SQLLastSeen+` DESC, agent_no`, projectNo)
}
