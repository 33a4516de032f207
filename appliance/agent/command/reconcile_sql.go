package command

import (
	"errors"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/store"
)

const sqlTasksStarted = `SELECT t.task_no, t.project_no, t.engine, t.task_id, t.started_at,
		t.reconcile_run, t.reconcile_answers, t.reconcile_next_at
		FROM tasks t INDEXED BY tasks_started JOIN projects p ON p.project_no = +t.project_no
		WHERE t.state = 'started' AND (t.started_at < ?1 OR ` + task.SQLLost + `)
		AND t.started_at >= ?2 AND (t.started_at > ?2 OR t.task_no > ?3)
		AND p.is_active = 1 ORDER BY t.started_at, t.task_no LIMIT ?4`

const sqlOpenTargets = `SELECT project_no, coalesce(target_id, '') FROM commands WHERE ` + ActiveCommands + ` AND action = ?`

// startedTasks lists tasks of active projects that are still started, and began before the cutoff or are lost, by the time they
// began, behind a place. The plus keeps it on the index of started tasks, which holds what runs now.
func startedTasks(tx store.Reader, before, at time.Time, after int64, limit int) ([]StartedTask, error) {
	return store.All(tx, func(row *store.Row) (t StartedTask, err error) {
		if err := row.Scan(&t.No, &t.ProjectNo, &t.Engine, &t.TaskID, &t.StartedAt, &t.Wait.Run, &t.Wait.Answers, &t.Wait.Until); err != nil {
			return t, err
		}
		last, err := task.LastReporter(tx, t.No, true)
		t.ReporterNo, t.Revoked = last.AgentNo, last.Revoked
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

// openTargets returns the targets of the open commands of an action, with their projects.
func openTargets(tx store.Reader, action string) (map[string]bool, error) {
	out := map[string]bool{}
	err := store.Each(tx, func(row *store.Row) error {
		var project int64
		var target string
		if err := row.Scan(&project, &target); err != nil {
			return err
		}
		out[OpenTarget(project, target)] = true
		return nil
	}, sqlOpenTargets, action)
	return out, err
}

// askedTask finds the task that a reconcile_task command asks about; NotFound when it is not stored.
func askedTask(tx store.Reader, projectNo int64, engine, taskID string) (t AskedTask, err error) {
	err = tx.QueryRow(`SELECT task_no, state, started_at, updated_at, reconcile_run, reconcile_answers, reconcile_next_at,
		retry_count > 0 OR state = 'retry' OR EXISTS (SELECT 1 FROM events e WHERE e.task_no = tasks.task_no AND e.kind = 'task.retried')
		FROM tasks WHERE project_no = ? AND engine = ? AND task_id = ?`, projectNo, engine, taskID).
		Scan(&t.No, &t.State, &t.StartedAt, &t.HeardAt, &t.Wait.Run, &t.Wait.Answers, &t.Wait.Until, &t.Retried)
	return t, err
}

// correctTask gives a task the state that its engine knows.
func correctTask(tx *store.Tx, taskNo int64, c TaskCorrection) error {
	_, err := tx.Exec(`UPDATE tasks SET state = ?1, started_at = coalesce(?2, started_at), finished_at = coalesce(?3, finished_at),
		exception = CASE WHEN ?1 = 'failure' THEN coalesce(?4, exception) END, updated_at = ?5 WHERE task_no = ?6`,
		c.State, store.TimeOrNull(c.StartedAt), store.TimeOrNull(c.FinishedAt), c.Exception, tx.Now(), taskNo)
	return err
}

// setReconcileWait stores when a task is asked about again. That is no news of the task: updated_at stays.
func setReconcileWait(tx *store.Tx, taskNo int64, w ReconcileWait) error {
	_, err := tx.Exec(`UPDATE tasks SET reconcile_run = ?, reconcile_answers = ?, reconcile_next_at = ? WHERE task_no = ?`,
		w.Run, w.Answers, w.Until, taskNo)
	return err
}
