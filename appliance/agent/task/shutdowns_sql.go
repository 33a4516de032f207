package task

import "signalbox/store"

// selectShutdowns returns them with their running tasks, judged or not, the oldest first. One transaction marks all tasks of a process.
func selectShutdowns(tx store.Reader, projectNo int64) (all shutdowns, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var next Shutdown
		t := RunningTask{Engine: streamEngine}
		if err := row.Scan(&t.ID, &t.TaskID, &t.Name, &t.Queue, &t.Worker, &t.StartedAt, &next.Since); err != nil {
			return err
		}
		next.Worker = t.Worker
		if last := len(all) - 1; last < 0 || all[last].Worker != next.Worker || !all[last].Since.Equal(next.Since) {
			all = append(all, &next)
		}
		s := all[len(all)-1]
		s.running = append(s.running, t)
		return nil
	}, `SELECT * FROM (SELECT id, task_id, name, coalesce(queue, ''), coalesce(worker_name, '') AS worker, started_at, missing_at
FROM tasks t INDEXED BY tasks_missing WHERE missing_at > ? AND project_no = ? AND lost_reason = ? AND `+SQLMissing+`
ORDER BY missing_at DESC LIMIT ?) ORDER BY missing_at, worker, started_at`,
		tx.Now().Add(-followMissingFor), projectNo, workerStopping, maxStallTasks)
	return all, err
}
