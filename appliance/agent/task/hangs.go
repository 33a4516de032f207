package task

import (
	"slices"
	"time"

	"signalbox/store"
)

// hangFactor times its usual run shows that a task hangs, even if it holds up no queue.
const hangFactor = 10

// rareTaskPatience is the least time for a task that seldom runs, such as a nightly one, since its next run may differ more.
const rareTaskPatience = time.Hour

// HangingTask is one that has been running far longer than its name does.
type HangingTask struct {
	RunningTask
	LongestRun time.Duration
	Queues     []Queue // that it may hold up
}

// HangingTasks returns them, the oldest first. While no task has been running for long, it reads no more than that.
func HangingTasks(tx store.Reader, projectNo int64, b *Backlog) (hanging []HangingTask, err error) {
	if b.Pending() {
		return nil, nil
	}
	isRecent := func(t RunningTask) bool { return tx.Now().Sub(t.StartedAt) < firstRunTime }
	running, err := runningTasks(tx, projectNo)
	if err != nil || len(running) == 0 || isRecent(running[0]) {
		return nil, err
	}
	w, err := newQueueWatch(tx, projectNo)
	if err != nil {
		return nil, err
	}
	if w.workers, err = recentWorkers(tx, projectNo); err != nil {
		return nil, err
	}
	runs, err := w.currentRuns()
	if err != nil {
		return nil, err
	}
	for _, t := range runs.tasks {
		usual := runs.usual[t.Name]
		age := tx.Now().Sub(t.StartedAt)
		isJudged := usual.IsReliable || usual.IsRough && age >= rareTaskPatience
		if isRecent(t) || !isJudged || age < hangFactor*usual.Longest {
			continue
		}
		isRunning, err := w.isStillRunning(&t)
		if err != nil {
			return nil, err
		}
		if isRunning {
			queues := slices.DeleteFunc(slices.Clone(w.queues), func(q Queue) bool { return q.Engine != t.Engine })
			hanging = append(hanging, HangingTask{t, usual.Longest, queues})
		}
	}
	return hanging, nil
}

// isStillRunning asks for more than the lack of an end: the task's worker is online and busy, and its end would have been heard.
func (w *queueWatch) isStillRunning(t *RunningTask) (bool, error) {
	i := slices.IndexFunc(w.workers, func(x Worker) bool { return x.Engine == t.Engine && x.Name == t.Worker })
	if i < 0 {
		return false, nil
	}
	worker := &w.workers[i]
	if worker.State != "online" || worker.ActiveTasks == 0 || !worker.EventsOffSince.IsZero() || worker.CrashedAt.After(t.StartedAt) {
		return false, nil
	}
	if !worker.ByStream {
		return true, nil
	}
	gap, err := gapAfter(w.tx, w.projectNo, t.StartedAt)
	return gap == nil, err
}

// IsRunning reports whether a task is started, and nothing shows it to have left its worker.
func IsRunning(tx store.Reader, projectNo int64, engine, taskID string) (bool, error) {
	running, err := runningTasks(tx, projectNo)
	return slices.ContainsFunc(running, func(t RunningTask) bool { return t.Engine == engine && t.TaskID == taskID }), err
}
