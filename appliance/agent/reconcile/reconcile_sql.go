package reconcile

import (
	"errors"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/watch"
	"signalbox/store"
)

const sqlTasksStarted = `SELECT t.task_no, t.project_no, t.engine, t.task_id, t.started_at,
		t.reconcile_run, t.reconcile_answers, t.reconcile_next_at
		FROM tasks t INDEXED BY tasks_started JOIN projects p ON p.project_no = +t.project_no
		WHERE t.state = 'started' AND t.started_at < ?1 AND t.missing_at IS NULL
		AND t.started_at >= ?2 AND (t.started_at > ?2 OR t.task_no > ?3)
		AND p.is_active = 1 ORDER BY t.started_at, t.task_no LIMIT ?4`

const sqlOpenTargets = `SELECT project_no, coalesce(payload ->> 'engine', ''), coalesce(payload ->> 'task_id', '') FROM commands
WHERE ` + command.ActiveCommands + ` AND action = ? AND json_valid(payload)`

// startedTasks lists tasks of active projects that are still started, and began before the cutoff, but not those of watch.LossWatch, by the time they
// began, behind a place. The plus keeps it on the index of started tasks, which holds what runs now.
func startedTasks(tx store.Reader, before, at time.Time, after int64, limit int) ([]startedTask, error) {
	return store.All(tx, func(row *store.Row) (t startedTask, err error) {
		if err := row.Scan(&t.No, &t.ProjectNo, &t.Engine, &t.TaskID, &t.StartedAt, &t.Wait.Run, &t.Wait.Answers, &t.Wait.Until); err != nil {
			return t, err
		}
		last, err := task.LastReporter(tx, t.No, false)
		t.ReporterNo = last.AgentNo
		if errors.Is(err, eventblock.ErrDamaged) { // as if those events had expired: the sweep must reach the other tasks
			err = nil
		}
		return t, err
	}, sqlTasksStarted, before.UnixMicro(), microsOrZero(at), after, limit)
}

func microsOrZero(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

func openProbes(tx store.Reader) (map[watch.Probe]bool, error) {
	open := map[watch.Probe]bool{}
	return open, store.Each(tx, func(row *store.Row) error {
		var p watch.Probe
		err := row.Scan(&p.ProjectNo, &p.Engine, &p.TaskID)
		open[p] = true
		return err
	}, sqlOpenTargets, "reconcile_task")
}

// askedTask finds the task that a reconcile_task command asks about; NotFound when it is not stored.
func askedTask(tx store.Reader, projectNo int64, engine, taskID string) (t askedRecord, err error) {
	err = tx.QueryRow(`SELECT task_no, state, started_at, updated_at, reconcile_run, reconcile_answers, reconcile_next_at,
		retry_count > 0 OR state = 'retry' OR EXISTS (SELECT 1 FROM events e WHERE e.task_no = tasks.task_no AND e.kind = 'task.retried')
		OR EXISTS (SELECT 1 FROM task_retries WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3 AND is_exact)
		FROM tasks WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3`, projectNo, engine, taskID).
		Scan(&t.No, &t.State, &t.StartedAt, &t.HeardAt, &t.Wait.Run, &t.Wait.Answers, &t.Wait.Until, &t.Retried)
	return t, err
}

// setStarted marks a task as started, at the given time if it has none: the sweep finds tasks by their start.
func setStarted(tx *store.Tx, taskNo int64, at time.Time) error {
	return tx.Do(`UPDATE tasks SET state = 'started', started_at = coalesce(started_at, ?), exception = NULL, updated_at = ?
		WHERE task_no = ?`, at, tx.Now(), taskNo)
}

func setBackendState(tx *store.Tx, taskNo int64, state string) error {
	return tx.Do(`UPDATE tasks SET backend_state = ? WHERE task_no = ?`, state, taskNo)
}

// setReconcileWait stores when a task is asked about again. That is no news of the task: updated_at stays.
func setReconcileWait(tx *store.Tx, taskNo int64, w wait) error {
	return tx.Do(`UPDATE tasks SET reconcile_run = ?, reconcile_answers = ?, reconcile_next_at = ? WHERE task_no = ?`,
		w.Run, w.Answers, w.Until, taskNo)
}

// latestProbe finds the last question about a target that went to the probe's agent since the time and has not failed; 0 if there is none.
func latestProbe(tx store.Reader, probe command.Command, target string, since time.Time) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(command_no), 0) FROM (SELECT command_no, agent_no, action, target_id, status, issued_at FROM commands
		WHERE project_no = ? ORDER BY command_no DESC LIMIT 5000) WHERE action = 'reconcile_task' AND agent_no = ? AND target_id = ?
		AND issued_at > ? AND status IN ('pending', 'dispatched', 'completed')`, probe.ProjectNo, probe.AgentNo, target, since)
}

// wasCancelled reports whether an agent has cancelled the task.
func wasCancelled(tx store.Reader, projectNo int64, engine, taskID string) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM commands INDEXED BY commands_cancels WHERE project_no = ? AND action = 'cancel_task'
AND target_id = ? AND status = 'completed')`, projectNo, engine+":"+taskID)
}
