package task

import (
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/store"
)

// selectSlot returns the zero slot for long-poll, and for the slot that all agents without a worker id share.
func selectSlot(tx store.Reader, p agent.Peer) (s slot, err error) {
	if p.Worker == "" {
		return s, nil
	}
	var web bool
	var version string
	err = tx.QueryRow(`SELECT w.agent_worker_no, w.pid, w.role IS 'web', w.started_at, coalesce(a.agent_version, '')
FROM agent_workers w JOIN agents a USING (agent_no) WHERE w.agent_no = ? AND w.worker_id = ?`,
		p.AgentNo, p.Worker).Scan(&s.no, &s.pid, &web, &s.startedAt, &version)
	// The role proves little: with z4j-django installed, workers announce "web" too. Since 1.8 only a worker sends details.
	s.listsOthers = web && agent.VersionBefore(version, 1, 8)
	return s, store.NoRowIsZero(err)
}

// selectBinding returns the zero value for an unknown worker.
func selectBinding(tx store.Reader, projectNo int64, engine, name string) (b binding, err error) {
	err = tx.QueryRow(`SELECT coalesce(slot_no, 0), state, pid, offline_since FROM workers WHERE project_no = ? AND engine = ? AND name = ?`,
		projectNo, engine, name).Scan(&b.slotNo, &b.state, &b.pid, &b.offlineSince)
	return b, store.NoRowIsZero(err)
}

func setBoundWorkersHeard(tx *store.Tx, slotNo int64) error {
	_, err := tx.Exec(`UPDATE workers SET last_heartbeat = ? WHERE slot_no = ? AND state = 'online'`, tx.Now(), slotNo)
	return err
}

// backOnline is the part of an UPDATE that ends a worker's absence.
const backOnline = `state = 'online', offline_since = NULL, offline_reason = NULL, offline_notified = 0, replaced_by = NULL`

const sqlBindByStart = `UPDATE workers SET slot_no = s.agent_worker_no, pid = s.pid, last_heartbeat = ?9, updated_at = ?9, ` + backOnline + `
FROM agent_workers s WHERE s.agent_no = ?1 AND s.worker_id = ?2 AND workers.project_no = ?3 AND workers.engine = ?4 AND workers.name = ?5
AND NOT EXISTS (SELECT 1 FROM workers o WHERE o.slot_no = s.agent_worker_no)
AND coalesce(s.started_at, 0) <= ?6 AND (workers.slot_no IS NULL OR s.created_at >= workers.last_heartbeat)
AND NOT EXISTS (SELECT 1 FROM events WHERE task_no = ?7 AND event_no < ?8 AND kind = 'task.started')`

// bindByStart binds an RQ worker, which sends no details, to the connection that reports the start of its job. Three starts prove
// nothing: one from before the process began, one that names a worker which ran beside this process (both come from an inherited
// buffer), and that of a job which ran before, because the job keeps the name of its former worker.
func bindByStart(tx *store.Tx, p agent.Peer, start *ingestEvent) error {
	ranBefore := false
	err := eachPacked(tx, start.TaskNo, 0, 0, func(_ int64, e *eventblock.Event) error {
		if ranBefore = e.Kind == kindStarted; ranBefore {
			return store.ErrStop
		}
		return nil
	})
	if ranBefore || isDamaged(err) {
		return nil
	} else if err != nil {
		return err
	}
	_, err = tx.Exec(sqlBindByStart, p.AgentNo, p.Worker, p.ProjectNo, start.Engine, start.wrk, start.at, start.TaskNo, start.No, tx.Now())
	return err
}

// addJobQueue records that an RQ worker took a job from the queue, for the first 100 queues.
func addJobQueue(tx *store.Tx, projectNo int64, worker, queue string) error {
	_, err := tx.Exec(`UPDATE workers SET metadata = json_insert(metadata, '$.job_queues', json('[]'), '$.job_queues[#]', ?3)
WHERE project_no = ?1 AND engine = 'rq' AND name = ?2 AND coalesce(json_array_length(metadata, '$.job_queues'), 0) < 100
AND ?3 NOT IN (SELECT value FROM json_each(metadata, '$.job_queues'))`, projectNo, worker, queue)
	return err
}
