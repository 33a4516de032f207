package watch

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// SQLWithoutShutdown holds when the worker w has gone, and no shutdown is known.
const SQLWithoutShutdown = `(w.offline_reason IS 'left_in_gap' OR w.offline_reason IS 'unresponsive'
OR w.state = 'offline' AND coalesce(w.offline_reason, '') IN ('connection_lost', 'missed_heartbeats', 'not_reconnected'))`

// DownWorkers lists the workers that went down within the last day, the latest first.
func DownWorkers(tx store.Reader, projectNo int64) ([]task.Worker, error) {
	workers, err := store.All(tx, task.ScanWorker, task.SQLWorkerSelect+` AND w.offline_since > ?2 ORDER BY w.offline_since DESC`,
		projectNo, tx.Now().Add(-task.OutageShown))
	return slices.DeleteFunc(workers, func(w task.Worker) bool { return !w.Down() }), err
}

// CrashLoops lists the workers whose processes keep dying soon after their start, under one name or a new one each time.
func CrashLoops(tx store.Reader, projectNo int64) ([]task.Worker, error) {
	workers, err := task.RecentWorkers(tx, projectNo)
	return slices.DeleteFunc(workers, func(w task.Worker) bool {
		return w.Crashes < crashLoopAt || w.Replaced || tx.Now().Sub(w.CrashedAt) > crashLoopFor
	}), err
}

// A worker's row may appear long after its connection. Without a closed socket, its end is known only to a heartbeat's interval.
const sqlMembers = `SELECT w.worker_no, w.id, w.engine, coalesce(s.agent_no, 0),
iif(w.engine = 'rq', coalesce(w.metadata -> '$.job_queues', '[]'), w.queues), min(w.created_at, coalesce(s.created_at, w.created_at)),
iif(w.slot_no IS NOT NULL AND w.offline_reason IN ('missed_heartbeats', 'not_reconnected'), w.last_heartbeat + 10000000, w.offline_since),
` + SQLWithoutShutdown + `, w.replaced_by, w.state = 'unknown' AND w.offline_reason IS NOT 'left_in_gap'
FROM workers w LEFT JOIN agent_workers s ON s.agent_worker_no = w.slot_no WHERE w.project_no = ?1 AND (w.slot_no IS NOT NULL OR w.by_stream)`

// selectFleet returns the workers of the last day that have a connection or heartbeats, but for those that may still come back.
func selectFleet(tx store.Reader, projectNo int64) (fleet []member, err error) {
	successors := map[int64]bool{}
	err = store.Each(tx, func(row *store.Row) error {
		var (
			m          member
			queues     string
			replacedBy *int64
			undecided  bool
		)
		if err := row.Scan(&m.no, &m.id, &m.engine, &m.agentNo, &queues, &m.arrivedAt, &m.leftAt, &m.isDown, &replacedBy, &undecided); err != nil {
			return err
		}
		if m.replaced = replacedBy != nil; m.replaced {
			successors[*replacedBy] = true
		}
		err := store.FromJSON(queues, &m.queues)
		if !undecided {
			fleet = append(fleet, m)
		}
		return err
	}, sqlMembers+` AND w.offline_since IS NULL UNION ALL `+sqlMembers+` AND w.offline_since > ?2 ORDER BY 1`, projectNo, tx.Now().Add(-task.OutageShown))
	for i := range fleet {
		fleet[i].replaces = successors[fleet[i].no]
	}
	return fleet, err
}

// setWorkerReplaced passes a crash count on to a worker that came after the old one's death.
func setWorkerReplaced(tx *store.Tx, s succession) error {
	err := tx.Do(`UPDATE workers SET replaced_by = ? WHERE worker_no = ?`, s.next.no, s.old.no)
	if err != nil || !s.next.arrivedAt.After(s.old.leftAt) {
		return err
	}
	return tx.Do(`UPDATE workers SET crashes = workers.crashes + old.crashes, crashed_at = coalesce(workers.crashed_at, old.crashed_at)
FROM workers old WHERE workers.worker_no = ? AND old.worker_no = ?`, s.next.no, s.old.no)
}

// hasUnknownNewcomer reports whether the worker's agent has a process that came about the time of the worker's end, and has not said
// which worker it is. Celery's agent can take a minute for that.
func hasUnknownNewcomer(tx store.Reader, w *task.Worker) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM workers w CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no
CROSS JOIN agent_workers n ON n.agent_no = s.agent_no WHERE w.id = ? AND n.state = 'online' AND n.created_at > max(?, s.created_at + ?)
AND NOT EXISTS (SELECT 1 FROM workers o WHERE o.slot_no = n.agent_worker_no))`,
		w.ID, w.OfflineSince.Add(-introduceWithin), siblingsWithin.Microseconds())
}

func confirmDown(tx *store.Tx, worker uuid.UUID) error {
	return tx.Do(`UPDATE workers SET offline_notified = 1 WHERE id = ?`, worker)
}

// ConfirmedUnserved returns the queues that have been without a worker for the grace period.
func ConfirmedUnserved(tx store.Reader, projectNo int64) (map[uuid.UUID]bool, error) {
	ids, err := store.Column[uuid.UUID](tx, `SELECT id FROM queues WHERE project_no = ? AND unserved_notified`, projectNo)
	set := map[uuid.UUID]bool{}
	for _, id := range ids {
		set[id] = true
	}
	return set, err
}

func confirmUnserved(tx *store.Tx, queue uuid.UUID, confirmed bool) error {
	return tx.Do(`UPDATE queues SET unserved_notified = ? WHERE id = ?`, confirmed, queue)
}
