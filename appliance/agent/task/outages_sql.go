package task

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/store"
)

// DownWorkers lists the workers that went down within the last day, the latest first.
func DownWorkers(tx store.Reader, projectNo int64) ([]Worker, error) {
	workers, err := store.All(tx, scanWorker, sqlWorkerSelect+` AND w.offline_since > ?2 ORDER BY w.offline_since DESC`,
		projectNo, tx.Now().Add(-outageShown))
	return slices.DeleteFunc(workers, func(w Worker) bool { return !w.Down() }), err
}

// A successor appears after the worker's end. Without a closed socket that is known only to a heartbeat's interval. An RQ worker
// reports no queues, so those of its jobs are compared.
const sqlSuccessorSlots = `SELECT n.agent_worker_no FROM
(SELECT *, iif(offline_reason = 'connection_lost', offline_since, last_heartbeat + 10000000) AS ended_at FROM workers WHERE id = ?) w
CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no
CROSS JOIN agent_workers n ON n.agent_no = s.agent_no CROSS JOIN workers o ON o.slot_no = n.agent_worker_no
WHERE n.state = 'online' AND n.created_at > w.ended_at
AND o.engine = w.engine AND o.created_at > w.ended_at
AND NOT EXISTS (SELECT value FROM json_each(w.queues) EXCEPT SELECT value FROM json_each(o.queues))
AND iif(w.engine = 'rq', NOT EXISTS (SELECT value FROM json_each(w.metadata, '$.job_queues')
	EXCEPT SELECT value FROM json_each(o.metadata, '$.job_queues')), 1)
AND NOT EXISTS (SELECT 1 FROM workers r WHERE r.project_no = w.project_no AND r.replaced_by = n.agent_worker_no)
ORDER BY n.agent_worker_no`

// successorSlots finds the connections that may have taken a worker's place under another name: new workers of its agent that
// consume all its queues and have replaced nobody else.
func successorSlots(tx store.Reader, worker uuid.UUID) ([]int64, error) {
	return store.Column[int64](tx, sqlSuccessorSlots, worker)
}

func setWorkerReplaced(tx *store.Tx, worker uuid.UUID, slotNo int64) error {
	_, err := tx.Exec(`UPDATE workers SET replaced_by = ? WHERE id = ?`, slotNo, worker)
	return err
}

func setWorkerNotified(tx *store.Tx, worker uuid.UUID) error {
	_, err := tx.Exec(`UPDATE workers SET offline_notified = 1 WHERE id = ?`, worker)
	return err
}

func notifiedQueues(tx store.Reader, projectNo int64) (map[uuid.UUID]bool, error) {
	ids, err := store.Column[uuid.UUID](tx, `SELECT id FROM queues WHERE project_no = ? AND unserved_notified`, projectNo)
	set := map[uuid.UUID]bool{}
	for _, id := range ids {
		set[id] = true
	}
	return set, err
}

func setQueueNotified(tx *store.Tx, queue uuid.UUID, notified bool) error {
	_, err := tx.Exec(`UPDATE queues SET unserved_notified = ? WHERE id = ?`, notified, queue)
	return err
}
