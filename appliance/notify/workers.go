package notify

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// WorkerOffline implements task.OutageNotifier.
func (s *Service) WorkerOffline(tx *store.Tx, projectNo int64, w task.Worker) error {
	// The grace period of its agent ends at the same moment, and that alert goes first.
	if err := s.tellOffline(tx); err != nil {
		return err
	}
	causes, err := outageBehindWorker(tx, w.ID)
	if err != nil {
		return err
	}
	return s.Collect(tx, Occurrence{ProjectNo: projectNo, Trigger: WorkerOffline, Name: w.Name, GroupKey: w.ID.String(),
		Title: "worker " + w.Name + " is offline", Detail: "It was not shut down: " + w.OfflineReason.Text() + ".", At: *w.OfflineSince,
		Links: map[string]string{"worker_id": w.ID.String(), "worker": w.Name, "engine": w.Engine, "reason": string(w.OfflineReason),
			"offline_since": w.OfflineSince.UTC().Format(time.RFC3339)}, Causes: causes})
}

// QueueUnserved implements task.OutageNotifier.
func (s *Service) QueueUnserved(tx *store.Tx, projectNo int64, q task.UnservedQueue) error {
	causes, err := outageOfQueue(tx, projectNo, q.Engine, q.Name)
	if err != nil {
		return err
	}
	detail := "Its last worker is gone."
	if q.PendingCount != nil {
		detail = human.Plural(*q.PendingCount, "task waits", "tasks wait") + " in it."
	}
	return s.Collect(tx, Occurrence{ProjectNo: projectNo, Trigger: QueueUnserved, Name: q.Name, GroupKey: q.ID.String(),
		Title: "queue " + q.Name + " has no worker", Detail: detail, At: tx.Now(),
		Links: map[string]string{"queue_id": q.ID.String(), "queue": q.Name, "engine": q.Engine}, Causes: causes})
}

// TaskLost collects a task that is lost or orphaned. Those of one worker make one message.
func (s *Service) TaskLost(tx *store.Tx, projectNo int64, t *task.LostTask) error {
	state := task.Orphaned
	if t.IsLost() {
		state = task.Lost
	}
	return s.Collect(tx, Occurrence{ProjectNo: projectNo, Trigger: TaskLost, Name: t.Name, GroupKey: state + " " + t.Worker,
		Title: "task " + t.Name + " " + t.Fate(), Detail: t.Assessment(), At: t.LostAt,
		Links: map[string]string{"engine": t.Engine, "task_id": t.TaskID, "task_name": t.Name, "worker": t.Worker, "state": state}})
}
