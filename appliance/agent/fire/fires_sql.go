package fire

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

const fireColumns = `f.fire_no, f.id, f.fire_id, f.schedule_no, s.id, s.name, f.project_no, s.engine, f.origin, f.slot_at,
	coalesce(f.command_no, 0), f.command_id, f.status, f.scheduled_for, f.fired_at, f.acked_at, f.latency_ms, f.finished_at,
	f.error_code, f.error_message,
	f.status = 'buffered' AND EXISTS (SELECT 1 FROM pending_fires h WHERE h.fire_no = f.fire_no AND h.on_hold),
	f.status = 'failed' AND EXISTS (SELECT 1 FROM deliveries d WHERE d.command_no = f.command_no),
	` + sqlUnconfirmed + `,
	f.task_id, (SELECT t.state` + taskOfFire + `), (SELECT substr(t.exception, 1, 500)` + taskOfFire + `),
	EXISTS (SELECT 1` + taskOfFire + ` AND ` + task.SQLLost + `), EXISTS (SELECT 1` + taskOfFire + ` AND ` + task.SQLIsExpired + `)`

const taskOfFire = ` FROM tasks t WHERE t.project_no = f.project_no AND t.engine = s.engine AND t.task_id = f.task_id`

const fromFires = ` FROM fires f JOIN schedules s ON s.schedule_no = f.schedule_no`

// Fires of a schedule that was deleted go in slices; meanwhile nobody is shown them.
const liveFires = fromFires + ` AND s.deleted_at IS NULL`

// scanFire reads fireColumns.
func scanFire(row *store.Row) (f Fire, err error) {
	var raw struct {
		command               uuid.NullUUID
		slot, acked, finished time.Time
	}
	err = row.Scan(&f.No, &f.ID, &f.FireID, &f.ScheduleNo, &f.ScheduleID, &f.ScheduleName, &f.ProjectNo, &f.Engine, &f.Origin, &raw.slot,
		&f.CommandNo, &raw.command, &f.Status, &f.ScheduledFor, &f.FiredAt, &raw.acked, &f.LatencyMS, &raw.finished,
		&f.ErrorCode, &f.ErrorMessage, &f.OnHold, &f.Sent, &f.Unconfirmed, &f.TaskID, &f.TaskState, &f.TaskError, &f.TaskLost, &f.TaskExpired)
	if raw.command.Valid {
		f.CommandID = &raw.command.UUID
	}
	f.SlotAt, f.AckedAt, f.FinishedAt = store.TimeOrNil(raw.slot), store.TimeOrNil(raw.acked), store.TimeOrNil(raw.finished)
	return f, err
}

func queryFire(tx store.Reader, where string, args ...any) (Fire, error) {
	return scanFire(tx.QueryRow(`SELECT `+fireColumns+fromFires+` WHERE `+where, args...))
}

// fireByFireID finds a fire by what the agent de-duplicates by, over all projects.
func fireByFireID(tx store.Reader, fireID uuid.UUID) (Fire, error) {
	return queryFire(tx, `f.fire_id = ?`, fireID)
}

// fireOfSlot finds the fire of a slot.
func fireOfSlot(tx store.Reader, scheduleNo int64, slot time.Time) (Fire, error) {
	return queryFire(tx, `f.schedule_no = ? AND f.slot_at = ?`, scheduleNo, slot)
}

// fireOfCommand finds the fire whose newest command it is; that of a deleted schedule is nobody's any more.
func fireOfCommand(tx store.Reader, commandNo int64) (Fire, error) {
	return queryFire(tx, `f.command_no = ?`+schedule.LiveSchedule, commandNo)
}

// fireByNo finds a fire by its number.
func fireByNo(tx store.Reader, no int64) (Fire, error) { return queryFire(tx, `f.fire_no = ?`, no) }

// fireOfProject finds a fire of the project by its fire_id or, failing that, by its id.
func fireOfProject(tx store.Reader, projectNo int64, fireID uuid.UUID) (Fire, error) {
	return queryFire(tx, `f.fire_no = coalesce((SELECT fire_no FROM fires WHERE fire_id = ?1), (SELECT fire_no FROM fires WHERE id = ?1))
		AND f.project_no = ?2`+schedule.LiveSchedule, fireID, projectNo)
}

// firesWithPrefix returns the fire_ids of the project in [from, to] or, when there are none, those of the fires whose id is.
func firesWithPrefix(tx store.Reader, projectNo int64, from, to uuid.UUID, limit int) ([]uuid.UUID, error) {
	for _, column := range [...]string{"f.fire_id", "f.id"} {
		ids, err := store.Column[uuid.UUID](tx, `SELECT f.fire_id`+liveFires+` WHERE `+column+` BETWEEN ? AND ? AND +f.project_no = ? ORDER BY `+column+` LIMIT ?`,
			from, to, projectNo, limit)
		if err != nil || len(ids) > 0 {
			return ids, err
		}
	}
	return nil, nil
}

// selectFires returns a page of the project's fires, newest first; those of one moment by number. Every filter has an index that
// holds the order too.
func selectFires(tx store.Reader, projectNo int64, f Filter, page agent.Page) ([]Fire, error) {
	text, args := firesQuery(projectNo, f, page)
	return store.List(tx, scanFire, text, args...)
}

func firesQuery(projectNo int64, f Filter, page agent.Page) (string, []any) {
	q, index := store.Where{}, "fires_by_time"
	switch byStatus := f.Status != ""; {
	case f.ScheduleID != uuid.Nil && byStatus:
		index = "fires_of_schedule_by_status"
	case f.ScheduleID != uuid.Nil:
		index = "fires_of_schedule"
	case byStatus:
		index = "fires_by_status"
	}
	if f.ScheduleID != uuid.Nil {
		q.And("f.schedule_no = (SELECT schedule_no FROM schedules WHERE id = ?)", f.ScheduleID)
	}
	q.And("f.project_no = ?", projectNo)
	q.Equal("f.status", string(f.Status))
	if !f.Since.IsZero() {
		q.And("f.fired_at >= ?", f.Since)
	}
	if !page.After.IsZero() {
		q.And("(f.fired_at, f.fire_no) "+page.Below()+" (?, ?)", page.After.At.UnixMicro(), PlaceNo(page.After))
	}
	// Without statistics the planner takes the first index that gives the order, and reads what the other filters throw away.
	return q.Text(`SELECT `+fireColumns+` FROM fires f INDEXED BY `+index+` JOIN schedules s ON s.schedule_no = f.schedule_no
		AND s.deleted_at IS NULL`) + ` ORDER BY f.fired_at DESC, f.fire_no DESC LIMIT ?`, append(q.Args, page.Limit)
}

const sqlFiresOfSchedule = `SELECT ` + fireColumns + fromFires + ` WHERE f.schedule_no = ?
	ORDER BY f.fired_at DESC, f.fire_no DESC LIMIT ?`

const sqlFireRuns = `SELECT ` + fireColumns + ` FROM schedules s JOIN fires f ON f.fire_no IN
	(SELECT n.fire_no FROM fires n WHERE n.schedule_no = s.schedule_no ORDER BY n.fired_at DESC, n.fire_no DESC LIMIT ?)
	WHERE s.project_no = ? AND s.deleted_at IS NULL ORDER BY f.fired_at DESC, f.fire_no DESC LIMIT ?`

// firesOfSchedule returns the newest fires of a schedule of the project; NotFound when there is no such schedule.
func firesOfSchedule(tx store.Reader, projectNo int64, schedule uuid.UUID, limit int) ([]Fire, error) {
	var no int64
	if err := tx.QueryRow(`SELECT schedule_no FROM schedules WHERE id = ? AND project_no = ? AND deleted_at IS NULL`, schedule,
		projectNo).Scan(&no); err != nil {
		return nil, err
	}
	return store.List(tx, scanFire, sqlFiresOfSchedule, no, limit)
}

// fireRuns returns the newest fires of every schedule of the project, perSchedule each and at most limit in all, newest first.
func fireRuns(tx store.Reader, projectNo int64, perSchedule, limit int) ([]Fire, error) {
	return store.List(tx, scanFire, sqlFireRuns, perSchedule, projectNo, limit)
}

// fireTargets returns agents that may take a fire of the engine (agents G.3): first those that report the engine, the most
// recently seen first, then those it is declared for. Names of engines hold no quotes, so a quoted one in the JSON text of a
// list is an element of it.
func fireTargets(tx store.Reader, projectNo int64, engine string, limit int) ([]Target, error) {
	const live = ` FROM agents a WHERE a.project_no = ? AND a.state = 'online' AND a.revoked_at IS NULL
		AND EXISTS (SELECT 1 FROM projects p WHERE p.project_no = a.project_no AND p.is_active = 1)`
	return store.All(tx, func(row *store.Row) (t Target, err error) {
		err = row.Scan(&t.AgentNo, &t.AgentID, &t.Name, &t.Declared, &t.SeenAt)
		return t, err
	}, `SELECT a.agent_no, a.id, a.name, 0 AS declared, `+agent.SQLLastSeen+live+`
			AND instr(a.engine_adapters, '"' || ? || '"') > 0
		UNION ALL
		SELECT a.agent_no, a.id, a.name, 1, `+agent.SQLLastSeen+live+`
			AND a.last_connect_at IS NULL AND a.engine_adapters = '[]'
			AND EXISTS (SELECT 1 FROM declared_engines d WHERE d.agent_no = a.agent_no AND d.engine = ?)
		ORDER BY declared, 5 DESC, 1 LIMIT ?`, projectNo, engine, projectNo, engine, limit)
}

// fireTargetAway reports whether an agent that could take fires of the group was last seen before the time.
func fireTargetAway(tx store.Reader, g Group, since time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM agents a WHERE a.project_no = ?1 AND a.revoked_at IS NULL AND `+agent.SQLLastSeen+` < ?2
		AND (instr(a.engine_adapters, '"' || ?3 || '"') > 0 OR a.last_connect_at IS NULL
			AND EXISTS (SELECT 1 FROM declared_engines d WHERE d.agent_no = a.agent_no AND d.engine = ?3)))`,
		g.ProjectNo, since, g.Engine)
}

// fireCommandsOpen counts the schedule.fire commands of an agent that have not ended.
func fireCommandsOpen(tx store.Reader, agentNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM commands WHERE agent_no = ? AND `+command.ActiveCommands+` AND action = 'schedule.fire'`, agentNo)
}

// declaredEngines lists what was declared of one agent, or of all of the project when agentNo is 0.
func declaredEngines(tx store.Reader, projectNo, agentNo int64) ([]Declared, error) {
	return store.All(tx, func(row *store.Row) (d Declared, err error) {
		err = row.Scan(&d.AgentNo, &d.Engine, &d.By, &d.At)
		return d, err
	}, `SELECT d.agent_no, d.engine, coalesce(d.declared_by, ''), d.declared_at FROM declared_engines d
		JOIN agents a ON a.agent_no = d.agent_no WHERE a.project_no = ? AND (? = 0 OR d.agent_no = ?)
		ORDER BY d.agent_no, d.engine`, projectNo, agentNo, agentNo)
}

// schedulesFailing lists enabled schedules with at least n consecutive failures.
func schedulesFailing(tx store.Reader, n, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT schedule_no FROM schedules WHERE is_enabled = 1 AND consecutive_failures >= ? ORDER BY schedule_no LIMIT ?`,
		n, limit)
}
