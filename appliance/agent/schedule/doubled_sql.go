package schedule

import (
	"slices"
	"time"

	"signalbox/store"
)

// judgedRuns is how many runs show a schedule's rhythm.
const judgedRuns = 40

type liveProcess struct {
	processKey
	since time.Time
}

// possibleSchedulers returns the project's connected processes that are not workers, oldest first. Their roles do not help: Django's
// agent calls beat a web process.
func possibleSchedulers(tx store.Reader, projectNo int64) ([]liveProcess, error) {
	return store.All(tx, func(row *store.Row) (p liveProcess, err error) {
		err = row.Scan(&p.agentNo, &p.worker, &p.since)
		return p, err
	}, `SELECT w.agent_no, w.worker_id, w.created_at FROM agents a JOIN agent_workers w ON w.agent_no = a.agent_no
		WHERE a.project_no = ? AND w.state = 'online' AND NOT EXISTS (SELECT 1 FROM workers WHERE slot_no = w.agent_worker_no)
		ORDER BY w.agent_worker_no`, projectNo)
}

// soleSenders returns the entries of Celery beat that have run, by name. It leaves out those that share their task and arguments
// with another schedule, since each lists the other's runs too.
func soleSenders(tx store.Reader, projectNo int64) ([]Schedule, error) {
	return querySchedules(tx, `SELECT `+scheduleColumns+fromSchedules+` WHERE s.project_no = ?1 AND s.scheduler = ?2 AND s.total_runs > 1
		AND s.schedule_no IN (SELECT min(schedule_no) FROM schedules WHERE project_no = ?1 AND is_enabled = 1 AND deleted_at IS NULL
			AND scheduler <> '`+External+`' GROUP BY engine, task_name, args, kwargs HAVING count(*) = 1)`+LiveSchedule+` ORDER BY s.name`, projectNo, celeryBeat)
}

// latestRuns returns when workers received them, oldest first.
func latestRuns(tx store.Reader, no int64) ([]time.Time, error) {
	runs, err := store.Column[time.Time](tx, `SELECT fired_at FROM fires WHERE schedule_no = ? ORDER BY fired_at DESC LIMIT ?`, no, judgedRuns)
	slices.Reverse(runs)
	return runs, err
}
